package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// runWithSpace runs a job's back-end, and makes room for it on the disks. The agent (the
// rebuilder's process) cannot know how much space a build needs. So if the build fills a
// disk, the agent deletes files to double the free space that the build started with, and
// runs it again. It gives up when it gains no space, when ctx ends, or when the runs
// together have taken as long as one build may.
func (a *Agent) runWithSpace(ctx context.Context, j *job) backend.Report {
	a.freeSpace(ctx, nil)
	started := time.Now()
	for {
		deletions := a.deletions.Load()
		spoolFreeBefore := osfile.FreeSpace(a.Spool.dir)
		freeBefore := osfile.FreeSpace(a.Directories...)
		a.cachesInUse.RLock()
		report := a.runBackend(ctx, j)
		a.cachesInUse.RUnlock()
		// An outcome is final unless it is a fault of the machine.
		if isFinal(report.Outcome) {
			return report
		}
		report.Started = started // scheduleRetry must count the time of all runs.
		if err := a.Spool.removePartialOutputs(j.id); err != nil {
			a.Log.WarnContext(ctx, "cleaning the spool failed", slog.Any("reason", err))
		}
		cause := attest.Cause(report.Environment[attest.EnvironmentCause])
		if cause != attest.CauseDisk || ctx.Err() != nil || time.Since(started) >= a.Timeout {
			return report
		}
		// If the spool, where the agent stores outputs, was full, only its disk needs more
		// space.
		if isAboutFileIn(a.Spool.dir, report.Err) {
			freeBefore = spoolFreeBefore
		}
		if !a.growSpace(ctx, freeBefore, deletions) {
			return report
		}
		a.Log.InfoContext(ctx, "building again with more disk space", slog.Any("release", j.id), slog.Any("reason", report.Err))
	}
}

func isAboutFileIn(dir string, err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	return ok && strings.HasPrefix(failed.Path, filepath.Clean(dir)+"/")
}

// growSpace deletes files to double the free space with which a build started. freeBefore
// is that space, for each disk. It reports whether files were deleted and one of those
// disks now has more space than in freeBefore. Deleting only the caches that the same
// build has filled gains nothing.
//
// deletionsBefore is the count of deletions when the build began. Deletions for other
// builds since then count too, because builds that fill a disk together all need the
// space that the first one frees.
func (a *Agent) growSpace(ctx context.Context, freeBefore osfile.DiskSpace, deletionsBefore int64) bool {
	a.freeSpace(ctx, freeBefore.Doubled(sandbox.DefaultDiskBytes))
	now := osfile.FreeSpace(append([]string{a.Spool.dir}, a.Directories...)...)
	return a.deletions.Load() > deletionsBefore && now.Exceeds(freeBefore)
}

// freeSpace deletes files on the disks that are short of space. A disk is short if it has
// less free space than the reserve of [osfile.IsDiskShort], or less than wanted specifies
// for it. wanted may be nil.
//
// freeSpace deletes the back-ends' caches first, then build environments, and then the
// outputs of finished releases. If the spool's disk has its reserve afterwards, it
// creates the spool's spare file.
func (a *Agent) freeSpace(ctx context.Context, wanted osfile.DiskSpace) {
	a.freeing.Lock()
	defer a.freeing.Unlock()
	isShort := func(path string) bool { return osfile.IsDiskShort(path, wanted) }
	logDeletion := func(what string, count int, err error) {
		if count > 0 {
			a.deletions.Add(1)
			a.Log.InfoContext(ctx, "files deleted because disk space is short", slog.String("kind", what), slog.Int("count", count))
		}
		if err != nil && ctx.Err() == nil {
			a.metrics.failures.WithLabelValues("spool").Inc()
			a.Log.WarnContext(ctx, "freeing disk space failed", slog.String("kind", what), slog.Any("reason", err))
		}
	}
	count, err := a.deleteCaches(isShort)
	logDeletion("caches", count, err)
	if a.Roots != nil {
		count, err = a.Roots.Shrink(ctx, isShort)
		logDeletion("build environments and packages", count, err)
	}
	count, err = a.deleteOutputs(ctx, isShort)
	logDeletion("outputs of finished releases", count, err)
	// The spare file reserves the space that the agent needs to start on a full disk.
	if !osfile.IsDiskShort(a.Spool.dir, nil) {
		logDeletion("spare file", 0, a.Spool.holdSpare())
	}
}

// deleteCaches deletes what the back-ends keep, unless a build is running. A compiler that loses its
// cache fails, and the agent would blame the source.
func (a *Agent) deleteCaches(isShort func(string) bool) (count int, err error) {
	if !a.cachesInUse.TryLock() {
		return 0, nil
	}
	defer a.cachesInUse.Unlock()
	for _, b := range a.Backends {
		caching, ok := b.(osfile.DiskCache)
		if !ok {
			continue
		}
		for _, path := range caching.CachedPaths() {
			if !isShort(path) {
				break
			}
			if err := osfile.RemoveWorkDir(path); err != nil {
				return count, err
			}
			count++
		}
	}
	return count, nil
}

// deleteOutputs deletes the outputs and logs of finished releases while the spool's disk is
// short of space. Releases whose outputs were uploaded go first, and the oldest go first
// within each group. Their statements stay, so the agent does not build them again.
func (a *Agent) deleteOutputs(ctx context.Context, isShort func(string) bool) (count int, _ error) {
	if !isShort(a.Spool.dir) {
		return 0, nil
	}
	builds, err := a.Spool.storedBuilds()
	errs := []error{err} // A damaged release must not keep the others on the disk.
	for _, b := range uploadedFirst(builds) {
		if !isShort(a.Spool.dir) {
			break
		}
		finished, err := a.isFinished(ctx, b.release)
		if err != nil {
			errs = append(errs, err)
			break // Further requests would probably time out too.
		}
		if !finished {
			continue
		}
		// A publisher may still come for the files, so the coordinators get a last chance to take them.
		if err := a.offer(ctx, bus.Offer{Release: b.release, Leaving: true}); err != nil {
			a.Log.InfoContext(ctx, "outputs are not uploaded before their deletion", slog.Any("release", b.release), slog.Any("reason", err))
		}
		if ctx.Err() != nil {
			break
		}
		if err := a.Spool.removeBuildFiles(b.release); err != nil {
			errs = append(errs, err)
			continue
		}
		count++
	}
	return count, errors.Join(errs...)
}

func uploadedFirst(builds []storedBuild) []storedBuild {
	var uploaded, others []storedBuild
	for _, b := range builds {
		if b.uploaded {
			uploaded = append(uploaded, b)
		} else {
			others = append(others, b)
		}
	}
	return slices.Concat(uploaded, others)
}

// isFinished reports whether a release no longer waits for votes or signatures. That
// includes a release that the coordinator does not know, as after a restore from a backup,
// and one in the state "stolen", whose decision needed a key that is declared stolen.
func (a *Agent) isFinished(ctx context.Context, release attest.Digest) (bool, error) {
	reply, err := a.requestStatus(ctx, bus.StatusRequest{Release: release})
	if bus.KindOf(err) == bus.KindNotFound {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("asking whether release %s is finished: %w", release.Short(), err)
	}
	return hasEnded(reply.Release) || slices.Contains([]bus.State{bus.StateSigned, bus.StateStolen, bus.StateConflict}, reply.Release.State), nil
}
