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

	"github.com/reprosign/reprosign/internal/base/disk"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

const (
	// stampResolution is the resolution of time stamps in zip files, which are the coarsest in common use.
	stampResolution = 2 * time.Second
	// If the first build took longer than longBuild and the machine has fewer than
	// manyProcessors, the second build keeps all processors.
	longBuild      = 2 * time.Minute
	manyProcessors = 4
	// headroom is the factor by which the free space of another file system must exceed the
	// first build's disk use. That file system is usually in memory, and a build uses more
	// space while it runs than at its end.
	headroom = 4
)

// runFirst runs the first build, in the default sandbox, and returns its report and a slot
// for the second build. As far as possible, that slot differs in uid, file system, number
// of processors and kernel version, as another rebuilder might.
//
// A slot is the place of one build in a sandbox. The caller must pass the returned slot to
// [job.runSecond], which closes it. If no varied sandbox can be opened, runFirst only
// warns, and returns a slot of the default sandbox.
func (j *job) runFirst(ctx context.Context, dir string) (backend.Report, *sandbox.Slot, error) {
	slot, err := j.box.Acquire(ctx)
	if err != nil {
		return backend.Report{}, nil, err
	}
	defer slot.Close() // the error is ignored: the next run removes any leftovers
	report, err := j.run(ctx, slot, dir)
	if err != nil {
		return report, nil, err
	}
	size, err := disk.Use(j.machine.work)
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
	varied, err := box.Acquire(ctx) // before the first slot is released, to get a different uid
	return report, varied, err
}

// runSecond runs the second build in varied, the slot from runFirst, and closes the slot.
// It first waits until time stamps differ from those of the first build. If the build
// fails, it retries once in the default sandbox.
func (j *job) runSecond(ctx context.Context, varied *sandbox.Slot, first backend.Report, dir string) (backend.Report, error) {
	defer varied.Close()
	if err := retry.Sleep(ctx, time.Until(first.Finished.Add(stampResolution))); err != nil {
		return backend.Report{}, err
	}
	report, err := j.run(ctx, varied, dir)
	if err == nil || ctx.Err() != nil {
		return report, err
	}
	// The variation itself may be the cause: no rebuilder has a kernel as old as the
	// reported Linux 2.6, and few have so little space.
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

// runInNewSlot builds in a new slot of the default sandbox, without variations.
func (j *job) runInNewSlot(ctx context.Context, dir string) (backend.Report, error) {
	slot, err := j.box.Acquire(ctx)
	if err != nil {
		return backend.Report{}, err
	}
	defer slot.Close()
	return j.run(ctx, slot, dir)
}

// openVariedSandbox opens the sandbox for the second build. In that sandbox, uname reports
// Linux 2.6 and, if possible, there are fewer processors and another file system. size is
// the first build's disk use in bytes, and took is its duration.
func (m *machine) openVariedSandbox(ctx context.Context, size int64, took time.Duration) (_ *sandbox.Sandbox, err error) {
	cfg := sandbox.Config{Level: m.box.Level(), WorkDir: m.work, Launcher: []string{process.Find("setarch"), "--uname-2.6"}}
	if cpus := fewerProcessors(took); cpus != "" {
		cfg.Launcher = append(cfg.Launcher, process.Find("taskset"), "--cpu-list", cpus)
	} else {
		m.Progress.Warnf("the second build cannot use fewer processors, so this check does not detect files that depend on the number of processors")
	}
	// process.Find returns "" for a program that is not installed.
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

// fewerProcessors returns a CPU list for taskset with all but one of this process's CPUs.
// It returns "" if the CPUs are unknown, if there is only one, or if there are few and
// took, the duration of the first build, exceeds longBuild.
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
	// Omit a random CPU, so that several runs do not all use the same CPUs.
	omitted := rand.N(len(cpus)) //nolint:gosec // only so that several runs do not all take the same
	return strings.Join(slices.Delete(cpus, omitted, omitted+1), ",")
}

// otherFileSystem returns the first of /var/tmp, /tmp and /dev/shm that can hold and run a
// build of size bytes and is on a different type of file system than dir, or "" if there is
// none. Two builds on the same file system would see directory entries in the same order.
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
