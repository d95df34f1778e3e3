package repodir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/webfile"
)

// These are the entries of the directories draft and pending. A change to a repository goes
// through three states:
//
//  1. Added files collect in draft, and [Repository.Write] writes the next index into a new
//     numbered directory. The next process deletes a draft.
//  2. [Repository.Keep] renames draft to pending, and sets r.kept. A pending change survives
//     the end of the process, because its index may have been sent to the signer.
//  3. [Repository.Publish] applies the pending change, or [Repository.Discard] drops it.
const (
	changeFile = "change.json"
	addedFiles = "added" // directory
)

// change describes the effects of publishing the next index. It is stored in changeFile
// while the index is pending.
type change struct {
	Number  int       `json:"number"` // of the index; 0 if none was written
	Date    time.Time `json:"date"`
	Added   []string  `json:"added"`   // files to move into the pool: packages and signatures
	Removed []string  `json:"removed"` // packages to delete, unless an index may still list them
	// Note is the caller's opaque data from [Repository.Keep].
	Note []byte `json:"note"`
	// Replaces lists the directories below dists, such as stable, that serve the
	// [Predecessor]: another tool's index, which this index replaces.
	Replaces []string `json:"replaces,omitempty"`
}

// Keep durably stores the written index and the added packages until they are published or
// discarded. Call it before requesting the index's signature. note is opaque data that
// [Repository.Pending] returns, also to a later process.
func (r *Repository) Keep(note []byte) error {
	r.change.Note = note
	data, err := json.Marshal(r.change)
	if err == nil {
		err = webfile.MakeDirectory(r.inIndexes(draftDir))
	}
	if err == nil {
		err = webfile.File(r.inIndexes(draftDir, changeFile), data).Write()
	}
	if err == nil {
		err = r.rename(draftDir, pendingDir)
	}
	if err != nil {
		return fmt.Errorf("storing the next index of %s: %w", r.dir, err)
	}
	r.kept = true
	return nil
}

func (r *Repository) rename(from, to string) error {
	if err := os.Rename(r.inIndexes(from), r.inIndexes(to)); err != nil {
		return err
	}
	return durable.SyncDirectory(r.indexes)
}

// Pending is an index that [Repository.Keep] has stored, and that is neither published nor
// discarded yet.
type Pending struct {
	Path string // the index file, as [Repository.Write] returned it
	Date time.Time
	Note []byte
}

// Pending returns the index that was kept, or false if there is none. Publish or discard it
// before you change anything.
func (r *Repository) Pending() (Pending, bool) {
	return Pending{filepath.Join(r.indexDir(r.change.Number), r.writer.indexName()), r.change.Date, r.change.Note}, r.kept
}

func (r *Repository) readChange() (c change, err error) {
	data, err := os.ReadFile(r.inIndexes(pendingDir, changeFile))
	if err != nil {
		return c, err
	}
	if err := json.Unmarshal(data, &c); err != nil {
		return c, fmt.Errorf("%s: %w", r.inIndexes(pendingDir, changeFile), err)
	}
	if slices.ContainsFunc(slices.Concat(c.Added, c.Removed, c.Replaces), func(file string) bool { return !filepath.IsLocal(file) }) {
		return c, fmt.Errorf("%s names a file outside the repository", r.inIndexes(pendingDir, changeFile))
	}
	return c, nil
}

// readPending recovers the state that the previous process left. It deletes any draft,
// loads a pending change, and finishes publishing it if its index is already current.
func (r *Repository) readPending() error {
	if err := os.RemoveAll(r.inIndexes(draftDir)); err != nil {
		return err
	}
	c, err := r.readChange()
	if errors.Is(err, fs.ErrNotExist) {
		return os.RemoveAll(r.inIndexes(pendingDir))
	}
	if err != nil {
		return err
	}
	r.change = c
	r.kept = true
	if c.Number <= r.publishedNumber() { // there is no index left to replace, so finish the remaining steps
		return r.publish()
	}
	return nil
}

// Discard drops all changes, deletes the files that were written for them, and reloads the
// published index.
func (r *Repository) Discard() error {
	var err error
	// Turn a pending change back into a draft with one rename, so that a crash cannot leave
	// a half-deleted change pending.
	if r.kept {
		err = r.rename(pendingDir, draftDir)
	}
	if err == nil {
		r.kept = false
		err = r.removeDraft()
	}
	if err == nil {
		err = r.read()
	}
	if err != nil {
		return fmt.Errorf("discarding the next index of %s: %w", r.dir, err)
	}
	return nil
}

// removeDraft deletes the draft, and the written index unless it has been published.
func (r *Repository) removeDraft() error {
	var err error
	if r.change.Number > r.publishedNumber() {
		err = os.RemoveAll(r.indexDir(r.change.Number))
	}
	return errors.Join(err, os.RemoveAll(r.inIndexes(draftDir)))
}

// maxPreparedAge is how long the work of [Repository.Prepare] stays usable; after that,
// publishing repeats it. Clients can fetch the previous index's package lists for a fixed
// period that starts at Prepare, so a delay between Prepare and Publish shortens the period
// that they get.
const maxPreparedAge = time.Minute

// Prepare adds to the pending index the files that clients of earlier indexes still need.
// This part of [Repository.Publish] needs no signature, so a caller can do it while the
// index is being signed. Clients see no change. If Prepare fails, Publish repeats the work
// and returns the error.
func (r *Repository) Prepare() {
	began := time.Now()
	if r.writer.prepare(r.indexDir(r.change.Number)) == nil {
		r.prepared = began
	}
}

// Publish makes the index that [Repository.Write] wrote, or the pending index, the
// published one, together with all files in its directory. If Write returned no path,
// Publish keeps the published index and applies only the changes to package files, such as
// added signatures.
func (r *Repository) Publish() error {
	if !r.kept {
		if err := r.Keep(nil); err != nil {
			return err
		}
	}
	if err := r.publish(); err != nil {
		return fmt.Errorf("publishing the index of %s: %w", r.dir, err)
	}
	return nil
}

// steps returns the steps of publishing. Each step can be repeated, so that the next
// process can finish an interrupted publication. The added packages are in place before
// clients get the index that lists them, and old files are deleted last.
func (r *Repository) steps() []func() error {
	return []func() error{r.moveAdded, r.replaceIndex, r.replacePredecessor, r.createLinks, r.removeOld}
}

// publish applies the pending change, and reloads the repository.
func (r *Repository) publish() error {
	before := r.packages
	for _, step := range r.steps() {
		if err := step(); err != nil {
			return err
		}
	}
	gone := r.change.Removed
	// The change is applied, so Discard only cleans up and reloads.
	if err := r.Discard(); err != nil {
		return err
	}
	// Remember the files that are no longer listed, so that [Repository.Remove] still
	// accepts them. An interrupted command is run again, and asks to remove the same files.
	for _, p := range before {
		if _, stays := slices.BinarySearchFunc(r.packages, p, compareEntries); !stays {
			gone = append(gone, p.file)
		}
	}
	r.replaced = gone
	r.warnIfSecondNameIsStale()
	return r.resetRelisted()
}

func (r *Repository) moveAdded() error { return r.moveAddedFrom(pendingDir) }

// moveAddedFrom moves the added files from the directory draft or pending into the pool.
func (r *Repository) moveAddedFrom(dir string) error {
	for _, file := range r.change.Added {
		from := r.inIndexes(dir, addedFiles, path.Base(file))
		to := filepath.Join(r.dir, filepath.FromSlash(file))
		if err := webfile.MakeDirectory(filepath.Dir(to)); err != nil {
			return err
		}
		if err := move(from, to); err != nil && !errors.Is(err, fs.ErrNotExist) { // a missing file was moved by an earlier attempt
			return err
		}
	}
	return nil
}

// move renames a file, or copies it if the pool is on another file system.
func move(from, to string) error {
	err := os.Rename(from, to)
	if err == nil {
		return durable.SyncDirectory(filepath.Dir(to))
	}
	if !errors.Is(err, syscall.EXDEV) {
		return err
	}
	return copyFile(from, to)
}

// replaceIndex points the symlink to the current index at the pending index. It does
// nothing if no index was written, or if it is already current.
func (r *Repository) replaceIndex() error {
	next := r.change.Number
	if next <= r.publishedNumber() {
		return nil
	}
	// r.prepared is zero if Prepare was not called or has failed.
	if time.Since(r.prepared) > maxPreparedAge {
		if err := r.writer.prepare(r.indexDir(next)); err != nil {
			return err
		}
	}
	if err := r.touch(r.indexDir(next)); err != nil {
		return err
	}
	return durable.ReplaceLink(r.inIndexes(currentLink), strconv.Itoa(next))
}

// createLinks creates the symlinks through which clients reach the index, if they are
// missing.
func (r *Repository) createLinks() error {
	for link, file := range r.writer.links() {
		path := filepath.Join(r.dir, link)
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			if err := durable.ReplaceLink(path, r.linkTarget(file)); err != nil {
				return err
			}
		}
	}
	return r.linkSecondName()
}

// linkTarget returns the relative target of the symlink to a file of the current index.
func (r *Repository) linkTarget(file string) string {
	// Rel cannot fail, because both paths begin with r.dir. The symlinks are in the parent
	// of the served directory, or in the top directory for pacman.
	indexes, _ := filepath.Rel(filepath.Join(r.dir, filepath.Dir(r.writer.servedDir())), r.indexes)
	return filepath.Join(indexes, currentLink, file)
}

// removeOld deletes old indexes, and the removed packages that no index lists. It keeps the
// previous index, because clients may still be reading it.
func (r *Repository) removeOld() error {
	entries, err := os.ReadDir(r.indexes)
	if err != nil {
		return err
	}
	published := r.publishedNumber()
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil && n < published-1 {
			if err := os.RemoveAll(r.indexDir(n)); err != nil {
				return err
			}
		}
	}
	return r.deleteRemoved()
}
