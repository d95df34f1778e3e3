package sandbox

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// Slot is the place of one build: a directory of the host that no other build shares and, at levels uid and bwrap, a uid
// that nothing else on the host has. A slot runs one command at a time. It is good for one build and then closed.
type Slot struct {
	box    *Sandbox
	dir    string          // host directory of everything below
	etc    string          // passwd, group and hosts as the build sees them
	inUse  *durable.Locked // dir, locked while the slot lives
	uid    uint32          // of the build, as the host sees it
	claim  *uidClaim       // of the uid, at levels uid and bwrap
	marker string          // value of markerName at level none
}

// Access says who may write in a directory of a slot.
type Access bool

// A directory of a slot is written either by the agent, before the build, or by the build.
const (
	AgentWrites Access = false
	BuildWrites Access = true
)

// Acquire reserves a slot. At levels uid and bwrap it takes the first uid of the range that nothing on the host uses, and
// fails when there is none: the number of slots is the agent's to limit.
func (b *Sandbox) Acquire(ctx context.Context) (*Slot, error) {
	s := &Slot{box: b, uid: uint32(os.Getuid()), marker: rand.Text()}
	if ownUID(b.level) {
		var err error
		if s.claim, err = b.takeUID(ctx); err != nil {
			return nil, err
		}
		s.uid = s.claim.uid
	}
	if err := s.makeDirs(); err != nil {
		return nil, errors.Join(fmt.Errorf("creating a build directory: %w", err), s.Close())
	}
	return s, nil
}

// makeDirs gives the build's group passage through the slot's directory but no say over the names in it: a build must not
// be able to put a symbolic link in the place of its output directory.
func (s *Slot) makeDirs() error {
	dir, err := osfile.MakeWorkDir(s.box.cfg.WorkDir, buildPrefix)
	if err != nil {
		return err
	}
	s.dir, s.etc = dir, filepath.Join(dir, "etc")
	if s.inUse, err = lockDir(dir); err != nil {
		return err
	}
	if ownUID(s.box.level) {
		if err := os.Chown(dir, -1, int(s.uid)); err != nil {
			return err
		}
		if err := os.Chmod(dir, 0o710); err != nil {
			return err
		}
	}
	return os.Mkdir(s.etc, 0o755)
}

// insideID is the uid and gid that a build sees itself as, unless its [Spec] asks for another.
func (s *Slot) insideID() uint32 {
	if s.box.level == attest.IsolationUserns {
		return unprivilegedUID
	}
	return s.uid
}

// Dir makes a directory of the slot and returns its host path. With BuildWrites it belongs to the build.
func (s *Slot) Dir(name string, access Access) (string, error) {
	if !filepath.IsLocal(name) || strings.ContainsRune(name, filepath.Separator) || name == "etc" {
		return "", fmt.Errorf("slot directory name %q is invalid", name)
	}
	dir := filepath.Join(s.dir, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", fmt.Errorf("creating slot directory: %w", err)
	}
	// The agent's umask must not decide what the build can reach.
	if err := os.Chmod(dir, 0o755); err != nil {
		return "", fmt.Errorf("creating slot directory: %w", err)
	}
	if access == BuildWrites && ownUID(s.box.level) {
		if err := os.Chown(dir, int(s.uid), int(s.uid)); err != nil {
			return "", fmt.Errorf("changing the owner of a slot directory: %w", err)
		}
	}
	return dir, nil
}

// Give makes a directory of the agent belong to the build, so that the build can write there.
func (s *Slot) Give(dir string) error {
	if !ownUID(s.box.level) {
		return nil
	}
	return os.Lchown(dir, int(s.uid), int(s.uid))
}

// Path says where the command finds what the mounts show at the path inside. Where mounts are real it is the path itself,
// at levels none and uid it is the host's.
func (s *Slot) Path(mounts []Mount, inside string) string {
	if namespaces(s.box.level) {
		return inside
	}
	best, host := -1, inside
	for _, m := range mounts {
		rest, ok := strings.CutPrefix(inside, m.Inside)
		if ok && (rest == "" || rest[0] == '/') && len(m.Inside) > best {
			best, host = len(m.Inside), m.Host+rest
		}
	}
	return host
}

// Level is the level of the slot's sandbox.
func (s *Slot) Level() attest.Isolation { return s.box.level }

// Close removes everything the slot holds and frees its uid. It is idempotent.
func (s *Slot) Close() error {
	var errs []error
	if s.dir != "" {
		if err := osfile.RemoveWorkDir(s.dir); err != nil {
			errs = append(errs, fmt.Errorf("removing build directory: %w", err))
		}
		s.dir = ""
	}
	if s.inUse != nil {
		errs = append(errs, s.inUse.Close())
		s.inUse = nil
	}
	if s.claim != nil {
		if s.box.level == attest.IsolationUID {
			errs = append(errs, removeShared(s.uid))
		}
		errs = append(errs, s.claim.release())
		s.claim = nil
	}
	return errors.Join(errs...)
}

const buildPrefix = "build-"

// removeAbandoned ends the builds of slots whose agent died without closing them, and removes their directories.
func removeAbandoned(ctx context.Context, cfg Config) error {
	entries, err := os.ReadDir(cfg.WorkDir)
	if err != nil {
		return err
	}
	var errs []error
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), buildPrefix) {
			continue
		}
		dir := filepath.Join(cfg.WorkDir, e.Name())
		lock, err := lockDir(dir)
		if err != nil {
			continue // in use
		}
		errs = append(errs, endAbandoned(ctx, cfg.LockDir, dir), osfile.RemoveWorkDir(dir), lock.Close())
	}
	return errors.Join(errs...)
}

// lockDir fails when another process or slot has locked dir.
func lockDir(dir string) (*durable.Locked, error) {
	lock, err := durable.TryLock(dir, durable.Directory)
	if err != nil {
		return nil, fmt.Errorf("locking %s: %w", dir, err)
	}
	return lock, nil
}

func writeFile(name, content string) error {
	if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
		return err
	}
	return os.Chmod(name, 0o644)
}

// SharedDir is a directory below base that lasts longer than the slot and belongs to its builds: to whatever build next
// has the same uid. Only what cannot carry one build's code into the next may be kept there.
func (s *Slot) SharedDir(base string) (string, error) {
	dir := filepath.Join(base, "uid-"+strconv.FormatUint(uint64(s.uid), 10))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	if !ownUID(s.box.level) {
		return dir, nil
	}
	// The name is the agent's to give away, so it cannot be a link that a build made.
	if err := os.Lchown(dir, int(s.uid), int(s.uid)); err != nil {
		return "", err
	}
	return dir, nil
}
