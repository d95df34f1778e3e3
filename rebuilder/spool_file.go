package rebuilder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// removedPrefix marks a release's directory that is being removed. The [Spool] keeps each
// release's task and statement as files in one such directory. If they were deleted in
// place, a crash could leave a task without its statement, as if a build had been
// interrupted.
const removedPrefix = ".removed-"

func (s *Spool) path(release attest.Digest, name ...string) string {
	return filepath.Join(append([]string{s.dir, release.String()}, name...)...)
}

// has reports whether the named file of release exists. An I/O error is returned rather
// than treated as absence, which could make the agent build a release twice.
func (s *Spool) has(release attest.Digest, name string) (bool, error) {
	_, err := os.Lstat(s.path(release, name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading spool: %w", err)
	}
	return true, nil
}

// read reads and parses the named file of release. If the file does not exist, the error is
// fs.ErrNotExist. Any other error tells the operator how to recover.
func read[T any](s *Spool, release attest.Digest, name string, parse func([]byte) (T, error)) (T, error) {
	data, err := os.ReadFile(s.path(release, name))
	if errors.Is(err, fs.ErrNotExist) {
		var none T
		return none, err
	}
	v, parseErr := parse(data)
	if err = errors.Join(err, parseErr); err != nil {
		return v, fmt.Errorf("%s of release %s is damaged: %w; restore it from a backup or, when the release's deadline has passed, move the directory %s out of the spool",
			name, release, err, s.path(release))
	}
	return v, nil
}

// each calls f for every release whose task is stored. It continues after errors, and
// returns them joined.
func (s *Spool) each(f func(attest.Digest) error) error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("reading spool: %w", err)
	}
	var errs []error
	for _, e := range entries {
		release, err := attest.ParseDigest(e.Name())
		if err != nil || !e.IsDir() {
			continue
		}
		begun, err := s.Begun(release)
		if err == nil && begun {
			err = f(release)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// removeIncomplete removes the directories that a crash left behind while a release was
// being started or removed.
func (s *Spool) removeIncomplete() error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("reading spool: %w", err)
	}
	for _, e := range entries {
		release, err := attest.ParseDigest(e.Name())
		incomplete := strings.HasPrefix(e.Name(), removedPrefix)
		if err == nil && e.IsDir() {
			begun, err := s.Begun(release)
			if err != nil {
				return err
			}
			incomplete = !begun
		}
		if !incomplete {
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.dir, e.Name())); err != nil {
			return fmt.Errorf("clearing spool: %w", err)
		}
	}
	return nil
}

// remove deletes the directory of release. It renames the directory first, so that the
// removal is atomic even across a crash.
func (s *Spool) remove(release attest.Digest) error {
	s.clearPending(release)
	s.clearOmitted(release)
	doomed := filepath.Join(s.dir, removedPrefix+release.String())
	if err := os.Rename(s.path(release), doomed); err != nil {
		return err
	}
	return errors.Join(durable.SyncDirectory(s.dir), os.RemoveAll(doomed))
}

// write atomically and durably writes the named file of release.
func (s *Spool) write(release attest.Digest, name string, data []byte) error {
	if err := errors.Join(durable.Replace(s.path(release, name), data, fileMode), durable.SyncDirectory(s.dir)); err != nil {
		return fmt.Errorf("writing %s of release %s to the spool: %w", name, release, err)
	}
	return nil
}
