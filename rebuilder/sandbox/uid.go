package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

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
				errs = append(errs, osfile.RemoveWorkDir(name))
			}
		}
	}
	return errors.Join(errs...)
}
