package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// workspace holds the demo's directories. The results are public and are kept. The work
// directory holds each party's keys and state, and is deleted at the end.
type workspace struct {
	results string
	work    string
	cache   string // holds compiled Go packages
}

const (
	publicDir  = 0o755
	publicFile = 0o644
	privateDir = 0o700
	// passableDir allows traversal but not listing. When root runs the demo, builds and
	// PostgreSQL run as other users, and must reach their own directories.
	passableDir = 0o711
)

// Names of the files and directories in the results.
const (
	artifactsDir    = "artifacts"
	distDir         = "dist" // as reprosign fetch writes it
	signaturesDir   = "signatures"
	evidenceDir     = "evidence"
	trustDir        = "trust"
	changedDir      = "changed" // a signed file in which one byte was changed
	gnupgDir        = "gnupg"   // a home for gpg with only the published certificates
	logsDir         = "logs"
	certificateFile = "certificate.pgp"
	summaryFile     = "summary.json"
	policyFile      = "policy.json"
	logKeyFile      = "log.vkey"
)

// commonUmask is set so that the modes above take effect unchanged. Secrets are created
// with restrictive modes of their own.
const commonUmask = 0o022

func newWorkspace(results, cache string) (*workspace, error) {
	syscall.Umask(commonUmask)
	if cache != "" {
		var err error
		if cache, err = ensureOwnDirectory(cache); err != nil {
			return nil, fmt.Errorf("--cache: %w", err)
		}
	}
	// Do not use $TMPDIR, because the path of the database's socket is limited to 107
	// bytes.
	work, err := os.MkdirTemp("/tmp", "reprosign-demo-")
	if err != nil {
		return nil, fmt.Errorf("creating a work directory: %w", err)
	}
	w := &workspace{results: results, work: work, cache: cmp.Or(cache, work)}
	if err := os.Chmod(work, passableDir); err != nil {
		return nil, fmt.Errorf("creating a work directory: %w", err)
	}
	return w, nil
}

// makeResults creates the subdirectories of the results. It is separate from newWorkspace,
// so that --dir stays empty and reusable if the demo cannot start.
func (w *workspace) makeResults() error {
	for _, dir := range []string{artifactsDir, signaturesDir, evidenceDir, trustDir, changedDir, logsDir} {
		if err := os.MkdirAll(w.resultPath(dir), publicDir); err != nil {
			return fmt.Errorf("creating a directory for the results: %w", err)
		}
	}
	return nil
}

// ensureOwnDirectory creates dir if necessary, and returns its absolute path. It returns an
// error unless dir is a directory that the current user owns and others cannot write to.
// The directory may be below /var/tmp, where another user could have created it first.
func ensureOwnDirectory(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, passableDir); err != nil {
		return "", err
	}
	info, err := os.Lstat(dir)
	if err != nil {
		return "", err
	}
	// The bits of commonUmask are the write permissions for the group and for others.
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || !info.IsDir() || int(stat.Uid) != os.Geteuid() || info.Mode()&commonUmask != 0 {
		return "", fmt.Errorf("%s is a link, or other users can write to it; name another directory", dir)
	}
	return dir, nil
}

// resultPath returns a path below the results.
func (w *workspace) resultPath(name ...string) string {
	return filepath.Join(append([]string{w.results}, name...)...)
}

// partyPath returns the path of the entry name in the work directory, such as a party's
// directory, or of a file below it. It creates nothing; see makeDirectory.
func (w *workspace) partyPath(name string, file ...string) string {
	return filepath.Join(append([]string{w.work, name}, file...)...)
}

// settingsPath returns the path of a party's settings.
func (w *workspace) settingsPath(name string) string { return w.partyPath(name + ".toml") }

func (w *workspace) makeDirectory(mode os.FileMode, name string) (string, error) {
	dir := w.partyPath(name)
	if err := os.Mkdir(dir, mode); err != nil {
		return "", fmt.Errorf("creating a directory for %s: %w", name, err)
	}
	return dir, nil
}

// remove deletes the work directory, including the keys.
func (w *workspace) remove(ctx context.Context) error {
	// The rebuilders' directories can be large, so delete them concurrently.
	var large errgroup.Group
	for _, name := range rebuilderNames {
		large.Go(func() error { return os.RemoveAll(w.partyPath(name)) })
	}
	if errors.Join(large.Wait(), os.RemoveAll(w.work)) == nil {
		return nil
	}
	// If the demo does not run as root, the files of build environments belong to
	// subordinate user ids, so os.RemoveAll cannot delete them.
	return sandbox.RemoveRoot(context.WithoutCancel(ctx), w.work)
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_EXCL, publicFile)
	if err != nil {
		return err
	}
	if _, err := io.Copy(out, in); err != nil {
		_ = out.Close()
		return fmt.Errorf("copying %s: %w", from, err)
	}
	return out.Close()
}

func writePublic(path string, data []byte) error {
	return os.WriteFile(path, data, publicFile)
}
