package localbuild

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/workdir"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

const (
	// stampResolution is the resolution of time stamps in zip files, which are the coarsest in common use.
	stampResolution = 2 * time.Second
	// A build that took longer than longBuild keeps all processors, unless there are manyProcessors.
	longBuild      = 2 * time.Minute
	manyProcessors = 4
	// headroom is how many times a build's files must fit into another file system. That is mostly
	// in memory, and a build has more files while it runs than at its end.
	headroom = 4
)

// runFirst builds as this machine is, and returns a slot that differs from that build's as another rebuilder's may.
func (j *job) runFirst(ctx context.Context, dir string) (backend.Report, *sandbox.Slot, error) {
	slot, err := j.box.Acquire(ctx)
	if err != nil {
		return backend.Report{}, nil, err
	}
	defer slot.Close() // the next run removes what this cannot
	report, err := j.run(ctx, slot, dir)
	if err != nil {
		return report, nil, err
	}
	size, err := workdir.DiskUse(j.machine.work)
	if err != nil {
		return report, nil, err
	}
	box, err := j.openVariedSandbox(ctx, size, report.Finished.Sub(report.Started))
	if err != nil && ctx.Err() == nil {
		j.Progress.Warnf("the second build has the same file system, processors and kernel version as the first: %v", err)
	}
	if err != nil {
		box = j.box
	}
	varied, err := box.Acquire(ctx) // while the first slot still has its uid
	return report, varied, err
}

// runSecond builds in the slot from runFirst, and closes it.
func (j *job) runSecond(ctx context.Context, varied *sandbox.Slot, first backend.Report, dir string) (backend.Report, error) {
	defer varied.Close()
	if err := retry.Sleep(ctx, time.Until(first.Finished.Add(stampResolution))); err != nil {
		return backend.Report{}, err
	}
	report, err := j.run(ctx, varied, dir)
	if err == nil || ctx.Err() != nil {
		return report, err
	}
	// No rebuilder has so old a kernel, and few have so little space.
	j.Progress.Warnf("the build failed with another file system, number of processors and kernel version, and may fail on rebuilders: %v", err)
	j.Step("second build again, without these differences")
	if err := errors.Join(varied.Close(), os.RemoveAll(dir)); err != nil {
		return report, err
	}
	if report, err = j.runInNewSlot(ctx, dir); err != nil {
		return report, failure.Advise(err, "the first build succeeded, so the failure depends on time, chance or this machine's load")
	}
	return report, nil
}

// runInNewSlot builds as this machine is.
func (j *job) runInNewSlot(ctx context.Context, dir string) (backend.Report, error) {
	slot, err := j.box.Acquire(ctx)
	if err != nil {
		return backend.Report{}, err
	}
	defer slot.Close()
	return j.run(ctx, slot, dir)
}

// openVariedSandbox opens the sandbox for the second run of a build with this size in bytes and this duration.
func (m *machine) openVariedSandbox(ctx context.Context, size int64, took time.Duration) (_ *sandbox.Sandbox, err error) {
	cfg := sandbox.Config{Level: m.box.Level(), WorkDir: m.work, Launcher: []string{process.Find("setarch"), "--uname-2.6"}}
	if cpus := fewerProcessors(took); cpus != "" {
		cfg.Launcher = append(cfg.Launcher, process.Find("taskset"), "--cpu-list", cpus)
	} else {
		m.Progress.Warnf("the second build cannot use fewer processors, so this check does not detect files that depend on the number of processors")
	}
	if slices.Contains(cfg.Launcher, "") {
		return nil, errors.New("setarch or taskset is missing; install the package util-linux")
	}
	if parent := otherFileSystem(m.work, size); parent == "" {
		m.Progress.Warnf("no other file system, such as /dev/shm, can hold and run the build, so this check does not detect files that depend on the order of directory entries")
	} else if cfg.WorkDir, err = m.newOutsideWorkDir(parent); err != nil {
		return nil, err
	}
	return sandbox.Open(ctx, cfg)
}

// fewerProcessors lists all but one of this program's processors, or none if that would cost too much time.
func fewerProcessors(took time.Duration) string {
	var set unix.CPUSet
	if unix.SchedGetaffinity(0, &set) != nil || took > longBuild && runtime.NumCPU() < manyProcessors {
		return ""
	}
	var cpus []string
	for cpu := 0; len(cpus) < set.Count(); cpu++ {
		if set.IsSet(cpu) {
			cpus = append(cpus, strconv.Itoa(cpu))
		}
	}
	spared := rand.N(len(cpus)) //nolint:gosec // only so that several runs do not all take the same
	return strings.Join(slices.Delete(cpus, spared, spared+1), ",")
}

// otherFileSystem returns a directory for a build of this size on another kind of file system than
// dir, or "". One file system lists the same names in the same order each time.
func otherFileSystem(dir string, size int64) string {
	var own unix.Statfs_t
	if unix.Statfs(dir, &own) != nil {
		return ""
	}
	for _, candidate := range []string{"/var/tmp", "/tmp", "/dev/shm"} {
		var other unix.Statfs_t
		if unix.Statfs(candidate, &other) != nil || unix.Access(candidate, unix.W_OK) != nil {
			continue
		}
		if other.Type != own.Type && other.Flags&unix.ST_NOEXEC == 0 && other.Bavail*uint64(other.Bsize) > uint64(size*headroom) {
			return candidate
		}
	}
	return ""
}
