package roots

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/durable"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

const (
	rootsDir = "roots"
	newRoot  = ".new-"
	// vouchedEnd is the ending of a file beside a complete root directory. It holds the machine's
	// boot id, and the digest of the rules that the list has passed. Nobody waits for the
	// directory's files to reach the disk, so after a new boot they may be incomplete.
	vouchedEnd = ".vouched"
	bootIDFile = "/proc/sys/kernel/random/boot_id"
)

func lockDirectory(dir string) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("directory %s is in use by another process: %w", dir, err), f.Close())
	}
	return f, nil
}

func (s *Store) rootDir(d attest.Digest) string {
	return filepath.Join(s.cfg.Dir, rootsDir, d.String())
}

// findRoots takes over complete root directories, and removes what a crash or an earlier boot left.
func (s *Store) findRoots(ctx context.Context) error {
	dir := filepath.Join(s.cfg.Dir, rootsDir)
	// Root directories hold programs that are setuid root, also old ones. Other users of this
	// machine must not reach them.
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.Chmod(dir, 0o700)); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		digest, notRoot := attest.ParseDigest(strings.TrimSuffix(e.Name(), vouchedEnd))
		mark, err := os.ReadFile(s.rootDir(digest) + vouchedEnd)
		vouched, sameBoot := strings.CutPrefix(string(mark), s.boot)
		rules, unread := attest.ParseDigest(vouched)
		switch {
		case errors.Join(notRoot, err, unread) != nil || !sameBoot:
			if err := sandbox.RemoveRoot(ctx, path); err != nil {
				return err
			}
		case e.IsDir():
			info, err := e.Info()
			if err != nil {
				return err
			}
			r := newRootEntry()
			r.ready, r.used, r.vouched = true, info.ModTime(), rules
			s.roots[digest] = r
		}
	}
	return s.dropRoots(ctx)
}

// makeRoot has fill make a root directory, which then is ready, or else is gone. The caller holds r's lock.
func (s *Store) makeRoot(ctx context.Context, r *root, digest, rules attest.Digest, fill func(dir string) error) error {
	dir, err := os.MkdirTemp(filepath.Join(s.cfg.Dir, rootsDir), newRoot)
	if err != nil {
		return err
	}
	// An agent that is not root does not own the directory after the installation, and must still
	// read it. The directory above keeps other users out.
	if err := os.Chmod(dir, 0o755); err != nil {
		return errors.Join(err, os.Remove(dir))
	}
	if err = fill(dir); err == nil {
		err = os.Rename(dir, s.rootDir(digest))
	}
	if err == nil {
		dir = s.rootDir(digest) // without its mark it must go too, or it is in the way of the next attempt
		err = durable.Replace(s.rootDir(digest)+vouchedEnd, []byte(s.boot+rules.String()), 0o644)
	}
	if err != nil {
		return errors.Join(err, sandbox.RemoveRoot(context.WithoutCancel(ctx), dir))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.ready = true
	return nil
}

// dropRoots removes the root directories that were not used for the longest time, until
// no more are there than may be.
func (s *Store) dropRoots(ctx context.Context) error {
	for {
		s.mu.Lock()
		var oldest attest.Digest
		ready := 0
		for d, r := range s.roots {
			if !r.ready {
				continue
			}
			ready++
			if r.users == 0 && (oldest.IsZero() || r.used.Before(s.roots[oldest].used)) {
				oldest = d
			}
		}
		s.metrics.kept.Set(float64(ready))
		if ready <= s.cfg.Roots || oldest.IsZero() {
			s.mu.Unlock()
			return nil
		}
		delete(s.roots, oldest)
		// Under another name at once, since the same list may be wanted in this moment.
		dir := s.rootDir(oldest)
		err := os.Remove(dir + vouchedEnd)
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			err = os.Rename(dir, filepath.Join(s.cfg.Dir, rootsDir, newRoot+oldest.String()))
		}
		s.mu.Unlock()
		if err == nil {
			err = sandbox.RemoveRoot(ctx, filepath.Join(s.cfg.Dir, rootsDir, newRoot+oldest.String()))
		}
		if err != nil {
			return fmt.Errorf("removing an old build environment: %w", err)
		}
	}
}
