package roots

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

const (
	rootsDir       = "roots"
	tempRootPrefix = ".new-"
	// markerSuffix is the suffix of the file next to a complete root directory that holds
	// its [rootMarker].
	markerSuffix = ".vouched"
	bootIDFile   = "/proc/sys/kernel/random/boot_id"
	// installMethod is the version of the installation procedure. Change it when the same
	// package list would give a different root directory, so that updated rebuilders do not
	// reuse the directories of older versions.
	installMethod = 3
)

// rootMarker marks a root directory, a file system with a list of packages installed, as
// complete, and describes it. A root directory is either one that builds run in, or a base:
// an intermediate result of an installation, from which other root directories are derived.
type rootMarker struct {
	// Boot is the machine's boot ID. The directory's files are not synced to disk, so they
	// may be incomplete after a reboot.
	Boot string `json:"boot"`
	// Method is the installMethod that created the directory.
	Method int           `json:"method"`
	Rules  attest.Digest `json:"rules,omitzero"`  // what the package list was verified against, see [Wanted.rules]
	Base   attest.Digest `json:"base,omitzero"`   // key of the base it was derived from
	Shared bool          `json:"shared,omitzero"` // whether the directory is a base itself
}

func lockDirectory(dir string) (*durable.Locked, error) {
	lock, err := durable.TryLock(dir, durable.Directory)
	if errors.Is(err, durable.ErrInUse) {
		return nil, fmt.Errorf("directory %s is %w", dir, err)
	}
	return lock, err
}

func (s *Store) rootDir(d attest.Digest) string {
	return filepath.Join(s.cfg.Dir, rootsDir, d.String())
}

// findRoots loads the complete root directories from disk. It removes directories that are
// incomplete, or that come from an earlier boot or another installMethod.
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
		// An entry is a root directory or its marker. Both are removed unless the marker is
		// valid and current.
		digest, nameErr := attest.ParseDigest(strings.TrimSuffix(e.Name(), markerSuffix))
		data, err := os.ReadFile(s.rootDir(digest) + markerSuffix)
		var m rootMarker
		switch {
		case errors.Join(nameErr, err, json.Unmarshal(data, &m)) != nil || m.Boot != s.boot || m.Method != installMethod:
			if err := sandbox.RemoveRoot(ctx, path); err != nil {
				return err
			}
		case e.IsDir():
			info, err := e.Info()
			if err != nil {
				return err
			}
			r := newRootEntry(digest)
			r.ready = true
			r.used = info.ModTime()
			r.verifiedRules = m.Rules
			r.base = m.Base
			r.isBase = m.Shared
			s.roots[digest] = r
		}
	}
	return s.dropRoots(ctx)
}

// makeRoot creates r's directory: it calls fill on an empty temporary directory, renames
// that into place, writes the marker m, and marks r as ready. On an error it removes the
// directory. The caller holds r.making.
func (s *Store) makeRoot(ctx context.Context, r *root, m rootMarker, fill func(dir string) error) error {
	m.Boot, m.Method = s.boot, installMethod
	markerData, err := json.Marshal(m)
	if err != nil {
		return err
	}
	dir, err := osfile.MakeWorkDir(filepath.Join(s.cfg.Dir, rootsDir), tempRootPrefix)
	if err != nil {
		return err
	}
	// A rebuilder that is not root does not own the directory after the installation, and
	// must still read it. The parent directory keeps other users out.
	if err := os.Chmod(dir, 0o755); err != nil {
		return errors.Join(err, os.Remove(dir))
	}
	err = fill(dir)
	if err == nil {
		err = os.Rename(dir, s.rootDir(r.key))
	}
	if err == nil {
		dir = s.rootDir(r.key)                                               // remove it if the marker fails, or it blocks the next attempt
		err = os.WriteFile(s.rootDir(r.key)+markerSuffix, markerData, 0o644) // a partly written marker does not parse
	}
	if err != nil {
		return errors.Join(err, sandbox.RemoveRoot(context.WithoutCancel(ctx), dir))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.ready = true
	r.base = m.Base
	r.isBase = m.Shared
	return nil
}

// dropRoots evicts the least recently used root directories until at most Config.Roots
// remain, not counting bases. It also evicts the bases from which no remaining directory is
// derived. Directories in use are kept.
func (s *Store) dropRoots(ctx context.Context) error {
	for {
		dropped, err := s.dropRoot(ctx, s.cfg.Roots)
		if !dropped {
			return err
		}
	}
}

// dropRoot removes the directory that [Store.nextEvictable] selects for limit, and reports
// whether it removed one.
func (s *Store) dropRoot(ctx context.Context, limit int) (dropped bool, _ error) {
	dir, err := s.detachEvictable(limit)
	if err == nil && dir != "" {
		err = sandbox.RemoveRoot(context.WithoutCancel(ctx), dir)
	}
	if err != nil {
		return false, fmt.Errorf("removing an old build environment: %w", err)
	}
	return dir != "", nil
}

// detachEvictable removes the next evictable root directory from the store, and returns the
// path that the caller must delete, or "" if there is none. It renames the directory under
// the lock, because a build may request the same package list at any moment.
func (s *Store) detachEvictable(limit int) (dir string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.nextEvictable(limit)
	if r == nil {
		return "", nil
	}
	delete(s.roots, r.key)
	if !r.isBase {
		s.metrics.kept.Dec()
	}
	if err := os.Remove(s.rootDir(r.key) + markerSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	dir = filepath.Join(s.cfg.Dir, rootsDir, tempRootPrefix+rand.Text())
	return dir, os.Rename(s.rootDir(r.key), dir)
}

// nextEvictable returns the next root directory to remove: the least recently used idle
// directory if there are more than limit, or else an unused base. It returns nil if there
// is none. The caller holds s.mu.
func (s *Store) nextEvictable(limit int) *root {
	var oldest *root
	kept, usedBases := 0, map[attest.Digest]bool{}
	for _, r := range s.roots {
		usedBases[r.base] = true
		if !r.ready || r.isBase {
			continue
		}
		kept++
		if r.users == 0 && (oldest == nil || r.used.Before(oldest.used)) {
			oldest = r
		}
	}
	s.metrics.kept.Set(float64(kept))
	if kept > limit && oldest != nil {
		return oldest
	}
	for _, r := range s.roots {
		if r.isBase && r.users == 0 && !usedBases[r.key] {
			return r
		}
	}
	return nil
}
