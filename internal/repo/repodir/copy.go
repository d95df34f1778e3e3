package repodir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
)

// A repository stores each index in a numbered directory below a hidden directory of
// indexes. There, currentLink is a symlink to the published one, and clients reach it
// through further symlinks at the paths that they request.
//
// An object store has no symlinks. So a downloaded copy of a repository has files and
// directories in place of its symlinks, or lacks them, and it may lack the whole directory
// of indexes. The functions in this file restore the layout.

// restoreLinks turns a downloaded copy into a repository that can be published. It also
// detects problems early that would otherwise make [Repository.Publish] fail after the
// index is signed.
func (r *Repository) restoreLinks() error {
	if err := r.checkCanLink(); err != nil {
		return err
	}
	// Clients still get another tool's index, which is replaced only when the next index is
	// published.
	if r.hasPredecessor() {
		return nil
	}
	copied, err := r.copiedLinks()
	if err != nil {
		return err
	}
	// Parts of an index are at the clients' paths, but the index file is not.
	if len(copied) > 0 && r.lacksIndexFile(r.servedDir()) {
		if err := r.setAsideIncomplete(copied); err != nil {
			return err
		}
		copied = nil
	}
	switch {
	// The clients' paths hold real files instead of symlinks.
	case len(copied) > 0:
		err = r.adoptServed(copied)
	// The symlink to the current index is missing, or is a copied directory.
	case !isLink(r.inIndexes(currentLink)):
		err = r.adoptStored()
	}
	// A new repository has no index to link to yet.
	if err != nil || !osfile.Exists(r.Current()) {
		return err
	}
	return r.createLinks()
}

func isLink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}

// checkCanLink returns an error if the file system cannot have symlinks. It deletes any
// draft, and creates a test symlink in its place.
func (r *Repository) checkCanLink() error {
	if err := os.RemoveAll(r.inIndexes(draftDir)); err != nil {
		return err
	}
	if err := os.Symlink(currentLink, r.inIndexes(draftDir)); err != nil {
		return failure.Advise(err, "publish in a directory that can have symbolic links, and upload it (docs/guides/object-store.md)")
	}
	return os.Remove(r.inIndexes(draftDir))
}

// copiedLinks returns the client-facing paths that exist but are not symlinks. A symlink
// that points elsewhere is an error, because clients would never get the signed index.
func (r *Repository) copiedLinks() ([]string, error) {
	var copied []string
	for link, file := range r.writer.links() {
		path := filepath.Join(r.dir, link)
		if !osfile.NameExists(path) {
			continue
		}
		target, err := os.Readlink(path)
		if err != nil {
			copied = append(copied, link)
		} else if target != r.linkTarget(file) && !osfile.Same(path, r.inIndexes(currentLink, file)) {
			return nil, r.foreignPathError(link)
		}
	}
	return copied, nil
}

// foreignPathError returns the error for the path link, which this program needs but did
// not create.
func (r *Repository) foreignPathError(link string) error {
	err := fmt.Errorf("%s was not created by this program; move it elsewhere, or choose another directory for the repository", link)
	// The format is rpm, the only one whose signer reads the packages.
	if r.format.SignerReadsPackages {
		return failure.Advise(err, "to bring the packages of its index along, name them all, and pass --keep all (docs/guides/rpm.md#bring-along-your-packages)")
	}
	fields, _ := r.writer.readFields(r.servedDir()) // the advice is optional
	if len(fields) == 0 {
		return err
	}
	return failure.Advise(err, "so that clients accept the new index, give it the fields of the old index: %s", asFlags(fields))
}

// servedDir returns the directory in which clients find the index.
func (r *Repository) servedDir() string { return filepath.Join(r.dir, r.writer.servedDir()) }

// hasEvidence reports whether the index in dir has its evidence file, which shows that the
// index was signed.
func (r *Repository) hasEvidence(dir string) bool {
	return osfile.Exists(r.format.EvidencePath(filepath.Join(dir, r.writer.indexName())))
}

// lacksIndexFile reports whether the index file in dir is missing, or was cut off during an
// upload. Only a file beside our evidence counts as cut off, so that another tool's index is
// never discarded.
func (r *Repository) lacksIndexFile(dir string) bool {
	content, err := os.ReadFile(filepath.Join(dir, r.writer.indexName()))
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	if !r.hasEvidence(dir) {
		return false
	}
	if r.format.Name == policy.IndexApt {
		_, err := repoindex.ParseRelease(content)
		return err != nil
	}
	// A damaged database of pacman is detected when it is read.
	return r.format.Name == policy.IndexRPM && !bytes.Contains(content, []byte("</repomd>"))
}

// setAsideIncomplete moves the paths in copied away, to make room for a restored index. It
// is for a copy that has parts of an index but not the index file, as after an interrupted
// first upload. It fails unless the repository was opened with [OpenToRestore].
func (r *Repository) setAsideIncomplete(copied []string) error {
	if !r.toRestore {
		return failure.Advise(r.foreignPathError(copied[0]), "if it is left from an interrupted upload, pass --restore instead")
	}
	aside, err := os.MkdirTemp(r.indexes, "incomplete-")
	if err != nil {
		return err
	}
	for _, name := range copied {
		if err := os.Rename(filepath.Join(r.dir, name), filepath.Join(aside, filepath.Base(name))); err != nil {
			return err
		}
	}
	return nil
}

// adoptServed makes the index that clients download the current index, and replaces the
// paths in copied with symlinks. That index takes precedence over the directory of indexes,
// which an upload may have omitted.
func (r *Repository) adoptServed(copied []string) error {
	if !r.writer.isOwnIndex(r.servedDir()) {
		return r.foreignPathError(copied[0])
	}
	if !r.hasEvidence(r.servedDir()) {
		return failure.Advise(r.foreignPathError(copied[0]), "if this is a copy of a published repository, it lacks %s; download it again instead, with all its files",
			r.format.EvidencePath(filepath.Join(r.servedDir(), r.writer.indexName())))
	}
	if err := r.writer.repair(r.servedDir()); err != nil {
		return failure.Advise(err, "download the repository again, with all its files")
	}
	from := r.servedDir()
	if r.writer.servedDir() == "." { // the index lies among the packages, and cannot be moved as a whole
		from = r.inIndexes(draftDir)
		if err := r.copyServed(from); err != nil {
			return err
		}
	}
	if err := r.makeCurrent(from); err != nil {
		return err
	}
	for _, link := range copied {
		if err := durable.ReplaceLink(filepath.Join(r.dir, link), r.linkTarget(r.writer.links()[link])); err != nil {
			return err
		}
	}
	return nil
}

// copyServed copies the files of the index that clients get into a new directory.
func (r *Repository) copyServed(dir string) error {
	if err := webfile.MakeDirectory(dir); err != nil {
		return err
	}
	for link, file := range r.writer.links() {
		if err := osfile.IgnoreMissing(copyFile(filepath.Join(r.dir, link), filepath.Join(dir, file))); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, to string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	return webfile.Copy(to, f)
}

// adoptStored restores the symlink to the current index from the content of the directory
// of indexes. It uses the copy that stands in place of that symlink, or else
// [Repository.newestSigned]. It does nothing if there is neither.
func (r *Repository) adoptStored() error {
	dir := r.inIndexes(currentLink)
	if !osfile.NameExists(dir) {
		dir = r.newestSigned()
	}
	if dir == "" {
		return nil
	}
	if !r.hasEvidence(dir) || !r.writer.isOwnIndex(dir) {
		return fmt.Errorf("%s is not a signed index of this program; download the repository again, or move it elsewhere", dir)
	}
	if err := r.writer.repair(dir); err != nil {
		return failure.Advise(err, "download the repository again, with all its files")
	}
	return r.makeCurrent(dir)
}

// newestSigned returns the highest-numbered directory whose index has evidence, or "". If a
// change is pending, it considers only numbers below that of the change.
func (r *Repository) newestSigned() string {
	limit := math.MaxInt
	if c, err := r.readChange(); err == nil {
		limit = c.Number
	}
	n, found := r.highestIndexNumber(func(n int) bool { return n < limit && r.hasEvidence(r.indexDir(n)) })
	if !found {
		return ""
	}
	return r.indexDir(n)
}

// highestIndexNumber returns the highest number of a stored index for which matches returns
// true.
func (r *Repository) highestIndexNumber(matches func(n int) bool) (highest int, found bool) {
	entries, _ := os.ReadDir(r.indexes) // a copy may lack the directory
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil && n >= highest && matches(n) {
			highest = n
			found = true
		}
	}
	return highest, found
}

// makeCurrent renames dir, which holds a signed index, to a numbered directory, and points
// currentLink to it.
func (r *Repository) makeCurrent(dir string) error {
	n, err := r.numberFor(dir)
	if err != nil {
		return err
	}
	if dir != r.indexDir(n) {
		if err := os.RemoveAll(r.indexDir(n)); err != nil {
			return err
		}
		if err := os.Rename(dir, r.indexDir(n)); err != nil {
			return err
		}
	}
	if !isLink(r.inIndexes(currentLink)) {
		if err := os.RemoveAll(r.inIndexes(currentLink)); err != nil {
			return err
		}
	}
	return durable.ReplaceLink(r.inIndexes(currentLink), strconv.Itoa(n))
}

// numberFor returns the number under which to store the index in dir. If a pending index
// (one that may have been sent to the signer, but is not published) is at least as new,
// that is the number just before the pending one. Otherwise it is a new highest number, and
// numberFor deletes any pending change as stale: uploads can leave one behind.
func (r *Repository) numberFor(dir string) (int, error) {
	_, date, _, err := r.writer.read(dir)
	if err != nil {
		return 0, err
	}
	c, err := r.readChange()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	// c.Number is 0 if no index is pending.
	if c.Number > 0 && !c.Date.Before(date) {
		return c.Number - 1, nil
	}
	n, _ := r.highestIndexNumber(func(int) bool { return true })
	return n + 1, os.RemoveAll(r.inIndexes(pendingDir))
}

// findCopy returns the path of the signed index in a copy whose links are not restored yet, or "".
func (r *Repository) findCopy() string {
	for _, dir := range []string{r.servedDir(), r.newestSigned()} {
		if dir != "" && r.hasEvidence(dir) && r.writer.isOwnIndex(dir) {
			return filepath.Join(dir, r.writer.indexName())
		}
	}
	return ""
}
