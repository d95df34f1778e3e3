package sandbox

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/disk"
	"github.com/reprosign/reprosign/internal/base/durable"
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
	dir, err := disk.MakeWorkDir(s.box.cfg.WorkDir, buildPrefix)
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
		if err := disk.RemoveWorkDir(s.dir); err != nil {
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
		errs = append(errs, endAbandoned(ctx, cfg.LockDir, dir), disk.RemoveWorkDir(dir), lock.Close())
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

// claimGrace is how long to wait for the [uidClaim] of a dead rebuilder to end. The kernel
// needs less than that to end the claim's marker process.
const claimGrace = 2 * time.Second

// errTaken means that another claim holds the uid.
var errTaken = errors.New("uid is in use")

// uidClaim reserves a uid for one build, among all rebuilders on the host.
//
// Rebuilders that share Config.LockDir see each other's lock files. But rebuilders in
// different containers may share only the process table, and would kill each other's
// builds. So each claim also runs a marker process, holder, whose group is the uid. It runs
// as root, so no build can kill it.
type uidClaim struct {
	uid         uint32
	lock        *durable.Locked
	holder      *exec.Cmd
	holderStdin io.Closer // the holder exits when this closes, even if the rebuilder is killed
}

// claimUID reserves uid, or returns errTaken if another claim holds it. It does not check
// for processes that run under uid without a claim.
func claimUID(lockDir string, uid uint32) (_ *uidClaim, err error) {
	if err := os.MkdirAll(lockDir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the directory of uid locks: %w", err)
	}
	c := &uidClaim{uid: uid}
	name := filepath.Join(lockDir, "build-uid-"+strconv.FormatUint(uint64(uid), 10))
	c.lock, err = durable.TryLock(name, 0o600)
	if errors.Is(err, durable.ErrInUse) {
		return nil, errTaken
	}
	if err != nil {
		return nil, fmt.Errorf("locking a build uid: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.release())
		}
	}()
	holder := exec.Command("/bin/cat") //nolint:noctx // it lives as long as the claim
	holder.Env, holder.Dir = []string{}, "/"
	holder.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 0, Gid: uid}}
	if c.holderStdin, err = holder.StdinPipe(); err != nil {
		return nil, fmt.Errorf("reserving a build uid: %w", err)
	}
	if err := holder.Start(); err != nil {
		return nil, fmt.Errorf("reserving a build uid: %w", err)
	}
	c.holder = holder
	// If two rebuilders claim at the same moment, they may see each other's holder, and
	// then both move on to another uid.
	rival := func(pid int) bool { return pid != holder.Process.Pid && gidOf(pid) == int64(uid) && uidOf(pid) == 0 }
	if len(liveProcesses(rival)) > 0 {
		return nil, errTaken
	}
	return c, nil
}

func (c *uidClaim) release() error {
	if c.holder != nil {
		_ = c.holderStdin.Close()
		_ = c.holder.Wait() // however it ended, it is gone
	}
	return c.lock.Close()
}

// takeUID claims the first uid of the configured range that has no claim and no running
// process. It skips a uid with processes instead of killing them, because they are somebody
// else's: the rebuilder ended its own abandoned builds when it started.
func (b *Sandbox) takeUID(ctx context.Context) (*uidClaim, error) {
	first, count := b.cfg.UIDBase, b.cfg.UIDCount
	for uid := first; uid < first+count; uid++ {
		c, err := claimUID(b.cfg.LockDir, uid)
		if errors.Is(err, errTaken) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if !(uidTree{uid}).alive() {
			return c, nil
		}
		b.cfg.Log.WarnContext(ctx, "build uid skipped: processes of another user run under it", slog.Uint64("uid", uint64(uid)))
		if err := c.release(); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("all %d build uids starting at %d are in use: raise uid_count or run fewer builds at once", count, first)
}

// endAbandoned kills the processes that a dead rebuilder left running for the build in dir,
// and removes their files from the shared temporary directories. The group of dir is the
// build's uid. It does nothing if the build had no uid of its own, or if that uid is
// claimed again.
func endAbandoned(ctx context.Context, lockDir, dir string) error {
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return err
	}
	// Builds get a uid of their own only from a rebuilder that is root, and only from the
	// ranges that are permitted for builds.
	if uids := (idRange{uint64(stat.Gid), 1}); os.Geteuid() != 0 || !uids.forBuilds() || thisHost().checkUIDs(uids) != nil {
		return nil // the build had no uid of its own
	}
	// The dead rebuilder's claim may end a moment after the rebuilder itself.
	grace, cancel := context.WithTimeout(ctx, claimGrace)
	defer cancel()
	c, err := claimUID(lockDir, stat.Gid)
	for errors.Is(err, errTaken) {
		select {
		case <-grace.Done():
			return ctx.Err() // nil unless ctx has ended; another rebuilder took the uid, and so found nothing running under it
		case <-time.After(killInterval):
			c, err = claimUID(lockDir, stat.Gid)
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(uidTree{stat.Gid}.kill(ctx), removeShared(stat.Gid), c.release())
}

// removeShared removes the entries that uid owns in the host's world-writable temporary
// directories, which a build can write to at the isolation level "uid". Otherwise one build
// could fill them for all later builds. Call it only when no process runs under uid any
// more.
func removeShared(uid uint32) error {
	var errs []error
	for _, dir := range []string{"/tmp", "/var/tmp", "/dev/shm"} {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
		for _, e := range entries {
			var stat unix.Stat_t
			if name := filepath.Join(dir, e.Name()); unix.Lstat(name, &stat) == nil && stat.Uid == uid {
				errs = append(errs, disk.RemoveWorkDir(name))
			}
		}
	}
	return errors.Join(errs...)
}

// idRange is a range of user ids, and of the group ids with the same numbers.
type idRange struct{ first, count uint64 }

// The ranges in which builds may have their uids.
var (
	// highUIDs are above the accounts of people and services. They end at 2^31, because
	// some programs treat higher ids as negative.
	highUIDs = idRange{1 << 16, 1<<31 - 1<<16}
	// spareUIDs are for containers that have only 65,536 ids. They are above the uids that useradd
	// gives out, in a gap between the ranges that systemd uses.
	spareUIDs = idRange{60_800, 384}
)

// parseRange parses the first id and the size of a range. It returns an empty range unless
// both are unsigned 32-bit numbers.
func parseRange(first, count string) idRange {
	f, firstErr := strconv.ParseUint(first, 10, 32)
	c, countErr := strconv.ParseUint(count, 10, 32)
	if firstErr != nil || countErr != nil {
		return idRange{}
	}
	return idRange{f, c}
}

// String names the first and the last id, as usermod takes them.
func (r idRange) String() string { return fmt.Sprintf("%d-%d", r.first, r.first+r.count-1) }

// overlap counts the ids that are in both ranges.
func (r idRange) overlap(other idRange) uint64 {
	first := max(r.first, other.first)
	end := min(r.first+r.count, other.first+other.count)
	return max(first, end) - first
}

func (r idRange) within(other idRange) bool { return r.overlap(other) == r.count }

// forBuilds reports whether r lies within one of the ranges in which builds may have their
// uids.
func (r idRange) forBuilds() bool { return r.within(highUIDs) || r.within(spareUIDs) }

func (cfg Config) uids() idRange { return idRange{uint64(cfg.UIDBase), uint64(cfg.UIDCount)} }

// maps reports whether all ids of r exist in the user namespace of this process.
func (h host) maps(r idRange) bool {
	for _, file := range []string{"/proc/self/uid_map", "/proc/self/gid_map"} {
		if !h.exists(file) {
			continue // a kernel without user namespaces has all ids
		}
		var mapped uint64
		// Each line has the first id inside the namespace, the first id outside, and a
		// count.
		for line := range strings.Lines(h.read(file)) {
			if fields := strings.Fields(line); len(fields) == 3 {
				mapped += r.overlap(parseRange(fields[0], fields[2]))
			}
		}
		if mapped < r.count {
			return false
		}
	}
	return true
}

// defaultUIDBase returns the first of count build uids, for a configuration that sets none.
func (h host) defaultUIDBase(count uint32) uint32 {
	if h.maps(idRange{DefaultUIDBase, uint64(count)}) {
		return DefaultUIDBase
	}
	return uint32(spareUIDs.first)
}

// checkUIDs returns an error if builds cannot use the ids of r: they are not mapped in this
// user namespace, or they are outside highUIDs and assigned to an account or group.
func (h host) checkUIDs(r idRange) error {
	if !h.maps(r) {
		advice := "give the container at least 65536 user and group ids"
		if h.maps(spareUIDs) {
			advice = "remove the setting uid_base"
		}
		return &advisedError{fmt.Errorf("the build uids %v do not exist in this container", r), advice}
	}
	if r.within(highUIDs) {
		return nil
	}
	// Only convention keeps the spare ids free. An account with such an id could change a
	// build, and a build could read that account's files.
	for _, file := range []string{"/etc/passwd", "/etc/group", "/etc/subuid", "/etc/subgid"} {
		for _, row := range h.table(file) {
			// passwd and group have the id in the third field. subuid and subgid have
			// name:first:count.
			assigned := parseRange(row[2], "1")
			if strings.HasPrefix(file, "/etc/sub") {
				assigned = parseRange(row[1], row[2])
			}
			if r.overlap(assigned) > 0 {
				err := fmt.Errorf("%s gives one of the build uids %v to %q", file, r, row[0])
				return &advisedError{err, fmt.Sprintf("change that entry, or set a rebuilder's uid_base to unused ids within %v", spareUIDs)}
			}
		}
	}
	return nil
}
