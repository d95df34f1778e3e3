package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// makeRoomAndPublish runs [publishRun.publish]. If the user has asked for pruning (deleting
// package files that no index lists), it prunes first, because the disk may be full. It
// adds advice if the run fails for lack of space.
func (run *publishRun) makeRoomAndPublish(ctx context.Context) (*signindex.Result, error) {
	// This error matters only if the disk is full. Otherwise the run prunes again at its
	// end, and reports any failure then.
	pruneErr := run.makeRoom(ctx)
	result, err := signindex.WithEvidenceWriter(ctx, run.Client, run.request.Dir, run.target.Suite.Name, run.publish)
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return result, err
	}
	if pruneErr != nil {
		run.Progress.Warnf("pruning could not make room: %v", pruneErr)
	}
	return result, run.adviseRoom(err)
}

// adviseRoom adds the next step to the error of a full disk.
func (run *publishRun) adviseRoom(err error) error {
	p := run.request
	hasPrunedAll := p.Prune != nil && *p.Prune == 0
	if hasPrunedAll || p.IsRollback { // A rollback needs one of the files that pruning would delete.
		return failure.Advise(err, "free some space on the disk of %s, and run this command again", p.Dir)
	}
	return failure.Advise(err, "free some space, or delete all packages that no index lists with `%s`; clients with an older index must then update first",
		publishCommand(run.Client, p, "--prune", "0"))
}

// makeRoom deletes the unlisted package files whose retention time, [Publication.Prune],
// has already passed. It keeps the files of the last signed index too, because the
// directory may be outdated. It does nothing if Prune is nil, for a remote, or if the
// directory lacks the run's index.
func (run *publishRun) makeRoom(ctx context.Context) (err error) {
	p := run.request
	name := run.target.PublishedAs(run.format)
	isOwn := func(f repodir.Found) bool {
		return f.Name == name && signindex.OwnerOf(f, run.format) == run.target.Name()
	}
	if p.Prune == nil || p.site.isRemote() || !slices.ContainsFunc(repodir.Find(p.Dir, run.format.Name), isOwn) {
		return nil
	}
	var room *repodir.Room
	err = run.awaitLock(ctx, name, func() (err error) {
		room, err = repodir.OpenRoom(p.Dir, run.format.Name, name)
		return err
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, room.Close()) }()
	due, err := room.Due(time.Now(), *p.Prune)
	if err != nil || len(due) == 0 {
		return err
	}
	last, err := signindex.LastSigned(ctx, run.Client, run.target)
	if err != nil || last == nil {
		return err
	}
	deleted, err := room.Delete(due, last.Packages, p.Add)
	run.reportDeleted(deleted)
	return err
}

// reportDeleted sends one note that lists the pruned files. For an rpm it omits the
// directories, whose names are digests.
func (run *publishRun) reportDeleted(files []string) {
	var names []string
	for _, file := range files {
		if at, err := pkgname.ParseRPMPath(file); err == nil {
			file = at.FileName
		}
		names = append(names, words.Plain(file))
	}
	if len(names) > 0 {
		run.Progress.Notef("deleted %s, which no index lists", signindex.AbbreviateList(names))
	}
}

// prune deletes the package files that no index in the directory has listed for the time in [Publication.Prune].
func (run *publishRun) prune() error {
	if run.request.Prune == nil {
		return nil
	}
	listed, err := listedByAll(run.repo, run.request.Dir, run.format)
	if err != nil {
		return failure.Advise(fmt.Errorf("the index is published, but no file was pruned: %w", err), "fix that, and run this command again")
	}
	deleted, waiting, err := run.repo.Prune(listed, time.Now(), *run.request.Prune)
	run.reportDeleted(deleted)
	// A run that adds packages usually leaves unlisted files that are not due yet, so
	// mention these only if the run adds nothing.
	if waiting > 0 && len(deleted) == 0 && len(run.request.Add) == 0 {
		run.Progress.Notef("kept %s for clients with an older index; a later run with --prune deletes files that have been out of the index for long enough", words.Count(waiting, "unlisted file"))
	}
	return err
}

// listedByAll returns the files that the indexes in a directory list, whichever tool wrote them.
func listedByAll(r *repodir.Repository, dir string, format *indexformat.Format) (map[string]bool, error) {
	for _, found := range repodir.Find(dir, format.Name) {
		// A note is the request of an index that is written, but not yet published.
		if found.Note != nil {
			return nil, fmt.Errorf("a run that publishes %s has not finished, and may need any file", found.Name)
		}
	}
	return r.ListedByAll()
}
