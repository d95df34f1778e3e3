package repodir

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"
)

// NextDate returns the date for the next index, in whole seconds. It is the latest of three
// times: now, one second after the last index's date, and one second after the last index's
// modification time, unless that lies in the future.
//
// The files of an index get its date as their modification time. HTTP compares times in
// whole seconds, so a server would report "not modified" if two indexes had the same
// second.
func (r *Repository) NextDate(now time.Time) time.Time {
	candidates := []time.Time{now, r.date.Add(time.Second)}
	// A file that was copied or damaged has a modification time after its date, and clients
	// cache that time. The next date must be later, because a restore recovers only the
	// date. A modification time in the future is ignored, because clients would not accept
	// a date after it.
	if last, err := os.Stat(r.Current()); err == nil && !last.ModTime().After(now) {
		candidates = append(candidates, last.ModTime().Add(time.Second))
	}
	return slices.MaxFunc(candidates, time.Time.Compare).UTC().Truncate(time.Second)
}

// FollowDateOf makes [Repository.NextDate] return a date after that of content, a signed
// pacman database that the directory lacks. It ignores content that it cannot parse. It
// does nothing for the other formats, in which the signer rejects a date that does not
// increase.
//
// The caller need not verify content. A false date cannot block the repository, because the
// publisher uses its own clock if the next date of a database is too far ahead.
func (r *Repository) FollowDateOf(content []byte) {
	if !r.format.Undated {
		return
	}
	signed, err := r.writer.readSigned(content, nil)
	if err == nil && signed.date.After(r.date) {
		r.date = signed.date
	}
}

// touch sets the modification time of the files in next, the directory of the new index, to
// that index's date. The time is at least one second after the modification time of the
// published index, so that clients see the change even if a wrong clock has put that time
// into the future.
func (r *Repository) touch(next string) error {
	at := r.change.Date
	last, err := os.Stat(r.Current())
	if err == nil && at.Before(last.ModTime().Add(time.Second)) {
		at = last.ModTime().Add(time.Second)
	}
	dir, err := os.OpenRoot(next)
	if err != nil {
		return err
	}
	defer dir.Close()
	return fs.WalkDir(dir.FS(), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.Name() == byHash { // Lists that are named by their digests never change.
			return fs.SkipDir
		}
		err = dir.Chtimes(path, at, at)
		if errors.Is(err, fs.ErrPermission) {
			return nil // Another user's run wrote the file and was interrupted. That must not block this run.
		}
		return err
	})
}
