package apt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// Limits for one run of apt-helper, which enforces none itself. The run's timeout is
// baseTime, plus timePerFile for each file.
const (
	maxFiles      = 256
	smallFileSize = 1 << 20 // bytes of each file, in the first pass of Fetch
	maxCPU        = 5       // seconds; ends an endless error page, which never reaches the disk
	baseTime      = time.Minute
	timePerFile   = time.Second
)

var (
	errSlow    = errors.New("the repository did not answer in time")
	errSkipped = errors.New("it was skipped because it is large, and another file has already exceeded the size limit")
)

// mirror downloads files from the repository at base. It runs apt-helper, and so uses apt's
// transports, proxy and credentials.
type mirror struct {
	config *config
	base   address
}

// Fetch implements [installcheck.Mirror]. It first downloads the files in groups, with a
// small size limit, so that a server cannot fill the disk. Files that exceed that limit are
// then downloaded one by one with the full limit. If one of them exceeds the full limit
// too, the remaining large files are skipped.
func (m mirror) Fetch(ctx context.Context, paths []string, limit int64, each func(string, []byte, error)) {
	var fatal error // once this is set, all remaining files fail with it
	// fetch calls its own parameter "each" once for every path of group, even if
	// fetchGroup fails as a whole.
	fetch := func(group []string, limit int64, each func(string, []byte, error)) {
		err := fatal
		if err == nil {
			err = m.fetchGroup(ctx, group, limit, each)
		}
		if err != nil {
			fatal = err
			for _, path := range group {
				each(path, nil, err)
			}
		}
	}

	// First pass: all files, with the small limit. A file that exceeds it gets no result
	// yet.
	var large []string
	for group := range slices.Chunk(paths, maxFiles) {
		fetch(group, min(limit, smallFileSize), func(path string, data []byte, err error) {
			if errors.Is(err, installcheck.ErrTooLarge) && limit > smallFileSize {
				large = append(large, path)
				return
			}
			each(path, data, err)
		})
	}

	// Second pass: the large files, one at a time, with the full limit.
	for one := range slices.Chunk(large, 1) {
		fetch(one, limit, func(path string, data []byte, err error) {
			if errors.Is(err, installcheck.ErrTooLarge) {
				fatal = errSkipped
			}
			each(path, data, err)
		})
	}
}

// fetchGroup downloads paths in one run of apt-helper. It either passes the result for
// every path to the callback each, or returns an error without calling it.
func (m mirror) fetchGroup(ctx context.Context, paths []string, limit int64, each func(string, []byte, error)) error {
	dir, err := m.config.scratch.MakeDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // nobody else can read its files
	downloads, err := m.makeDownloadDir(dir)
	if err != nil {
		return err
	}
	args := []string{
		"download-file", "-o", "quiet=1", "-o", "APT::Color=false",
		"-o", "Acquire::Retries::Delay=false",
		"-o", "Acquire::Source-Symlinks=true", // or mirror+file: hangs
		// Bypass caches: after a restore, even an evidence file can change while keeping
		// its name.
		"-o", "Acquire::http::No-Cache=true", "-o", "Acquire::https::No-Cache=true",
	}
	if limit > smallFileSize {
		args = append(args, "-o", "Acquire::Retries=0") // each retry would hash everything downloaded so far
	}
	if m.base.credentials != "" {
		auth := filepath.Join(dir, "auth.conf")
		if err := m.writeCredentials(auth); err != nil {
			return err
		}
		args = append(args, "-o", "Dir::Etc::netrc="+auth)
	}
	base := m.base
	if base.scheme == "file" {
		base.scheme = "copy" // the file: method would first hash the file, however large
	}
	for i, path := range paths {
		args = append(args, base.String()+path, filepath.Join(downloads, strconv.Itoa(i)), "") // "" means no expected digest
	}

	ctx, cancel := context.WithTimeoutCause(ctx, baseTime+time.Duration(len(paths))*timePerFile, errSlow)
	defer cancel()
	progress, runErr := m.config.runWrapped(ctx, limitWrapper(limit), aptHelper, args...)
	if installcheck.IsDiskFault(runErr) {
		return runErr
	}
	failures := readFailures(progress)
	if runErr != nil && ctx.Err() != nil {
		return fmt.Errorf("downloading from %s: %w", m.base, runErr)
	}
	for i, path := range paths {
		// A file has two possible errors: err from reading it, and aptErr from apt-helper.
		data, err := readDownload(filepath.Join(downloads, strconv.Itoa(i)), limit)
		aptErr := failures[base.String()+path]
		// If apt-helper ended early, it reported nothing about this file, and its own error is the reason.
		mayHaveEndedEarly := len(failures) == 0 || errors.Is(err, fs.ErrNotExist)
		if aptErr == nil && mayHaveEndedEarly {
			aptErr = runErr
		}
		// For a file that reached the size limit, ErrTooLarge is a better reason than apt's
		// write error.
		if aptErr != nil && !errors.Is(err, installcheck.ErrTooLarge) {
			data = nil
			err = aptErr
		}
		each(path, data, err)
	}
	return nil
}

// limitWrapper returns a command that runs its arguments with at most maxCPU seconds of
// processor time for each process, and lets their files grow to at most one block beyond
// size bytes. It ignores SIGXFSZ, so that a file that is too large fails only its own
// download.
func limitWrapper(size int64) []string {
	const block = 512
	script := fmt.Sprintf(`trap "" XFSZ; ulimit -f %d; ulimit -t %d; exec "$@"`, size/block+1, maxCPU)
	return []string{"/bin/sh", "-c", script, "sh"}
}

// makeDownloadDir makes a directory to which apt's own user can write. Otherwise apt would
// download as root.
func (m mirror) makeDownloadDir(parent string) (string, error) {
	dir := filepath.Join(parent, "downloads")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	if account, err := user.Lookup(m.config.sandboxUser); err == nil {
		if uid, err := strconv.Atoi(account.Uid); err == nil {
			_ = os.Chown(dir, uid, -1) // if this is not permitted, apt cannot switch to that user either
		}
	}
	return dir, os.Chmod(parent, 0o711) //nolint:gosec // that user must pass through it
}

// writeCredentials writes the credentials from the source's URL to an auth.conf file. Every user could read
// them if they were an argument of apt-helper.
func (m mirror) writeCredentials(path string) error {
	if strings.ContainsAny(unescape(m.base.credentials), " \t\r\n") {
		return fmt.Errorf("the credentials of %s have white space, which apt's auth.conf cannot hold; use another password", m.base)
	}
	protocol := m.base.scheme[strings.LastIndexByte(m.base.scheme, '+')+1:]
	host := strings.NewReplacer("[", "", "]", "").Replace(m.base.host)
	login, password, _ := strings.Cut(m.base.credentials, ":")
	text := fmt.Appendf(nil, "machine %s://%s/ login %s\n", protocol, host, unescape(login))
	if password != "" {
		text = fmt.Appendf(text, "password %s\n", unescape(password))
	}
	// The new file replaces the machine's auth.conf, which may have the proxy's
	// credentials, so append that file's content. Like apt, ignore it if it cannot be read.
	replaced, _ := os.ReadFile(m.config.authFile)
	return os.WriteFile(path, append(text, replaced...), 0o600)
}

var (
	failureLines  = regexp.MustCompile(`(?m)^Err:\d+ (.+)\n +(.*)`)
	missingReason = regexp.MustCompile(`^(403|404|410|File not found)\b|^Failed to stat .*\(2: `)
)

// readFailures returns the errors in apt's progress output, by URL. apt's final messages are not usable for
// this, because they name the targets of redirects.
func readFailures(progress string) map[string]error {
	failures := map[string]error{}
	for _, m := range failureLines.FindAllStringSubmatch(progress, -1) {
		url := m[1]
		reason := m[2]
		switch {
		case missingReason.MatchString(reason):
			failures[url] = installcheck.ErrMissing
		case strings.Contains(reason, "File too large"): // apt's copy: method has deleted the partial file
			failures[url] = installcheck.ErrTooLarge
		default:
			failures[url] = errors.New(sanitize(reason))
		}
	}
	return failures
}

func readDownload(path string, limit int64) ([]byte, error) {
	download, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer download.Close()
	info, err := download.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, installcheck.ErrTooLarge
	}
	data := make([]byte, info.Size())
	_, err = io.ReadFull(download, data)
	return data, err
}
