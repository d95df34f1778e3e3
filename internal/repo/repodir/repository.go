// Package repodir writes small package repositories for apt, pacman, dnf and zypper.
// Call [Open], add and remove packages, write the index, sign it, and publish it.
//
// Each index is written to its own numbered directory, and clients reach the published
// index through a symlink. Publish replaces the old index, together with its signatures, by
// a single rename. The repository therefore never holds an index beside the signature of
// another index.
//
// An index that was sent to the signer may be signed even if this process ends. So
// [Repository.Keep] stores it with its packages, and the next process that opens the
// repository must publish or discard it.
//
// The same packages and the same date give the same index. It lists the version of each
// package that was added last. An index for apt or rpm can instead list the newest
// versions; see [ParseKeep].
package repodir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/repo/retention"
)

// ErrInUse means that another process has opened the same index of the repository.
var ErrInUse = errors.New("the repository is being written by another process")

// ErrDamaged means that the published index of a repository cannot be read.
var ErrDamaged = errors.New("its index is damaged")

// Names in the directory of indexes (Repository.indexes), besides the numbered directories.
const (
	currentLink = "current" // symlink to the published index
	draftDir    = "draft"   // changes that have not left this process
	pendingDir  = "pending" // the draft, once its index may have been sent to the signer

	replacedDir = "replaced" // the remaining files of another tool's index, the [Predecessor]
)

// Repository is one index of a repository with its packages. It starts from the published
// ("current") index, and collects the changes for the next one. A caller proceeds in this
// order:
//
//  1. Publish or discard the index that [Repository.Pending] returns, if there is one.
//  2. Make changes, for example with [Repository.Add] and [Repository.Remove].
//  3. Write the next index with [Repository.Write].
//  4. Call [Repository.Keep], have the index signed, and store the signatures beside it.
//  5. Call [Repository.Publish] or [Repository.Discard], and then [Repository.Close].
type Repository struct {
	dir     string // root of the repository, to which the files in the index refer
	indexes string // parent of the numbered directories, each of which holds one written index
	format  *indexformat.Format
	writer  writer
	lock    *indexLock
	cache   writtenIndex
	entries map[string]repoindex.Entry // the results of writer.parse, by the text of the entry

	toRestore bool // a damaged index counts as missing; see [OpenToRestore]
	warnings  []string
	renamed   []*Repository // see [Repository.Continue]

	base string // path of the index that the next one continues
	// fields are the index's fields that the publisher chooses.
	fields     deb822.Paragraph
	packages   []indexEntry // of the next index, sorted
	listed     []indexEntry // packages of the current index
	date       time.Time    // of the current index; zero if there is none
	until      time.Time    // end of its validity, zero if it has none
	changed    bool         // a new index is needed even for the same packages
	given      []string     // files that the caller asked to add
	entered    []string     // the files in given that were not listed before
	replaced   []string     // files that are not listed any more, and may still be removed
	downgrades []Downgrade
	// change describes the effects of publishing the next index.
	change change
	kept   bool // the change is stored in pendingDir

	prepared time.Time // when [Repository.Prepare] began, if it has succeeded
}

// indexEntry is a package as the index lists it.
type indexEntry struct {
	name, architecture string // pacman lists one package of a name, whatever its architecture
	version            string

	file     string // its path in the repository
	size     string // of the file, as the entry has it
	text     string // the entry in the index
	contents string // the entry in pacman's files database; empty if it is not known yet

	parsed *repoindex.Entry // text as the signer parses it; set only for rpm
}

// compareEntries orders entries by name, version, architecture and file. The highest
// version of a package must come last, because debootstrap takes the last entry of a name.
func compareEntries(a, b indexEntry) int {
	if a.name != b.name {
		return cmp.Compare(a.name, b.name)
	}
	return cmp.Or(packaging.CompareVersions(a.version, b.version), cmp.Compare(a.architecture, b.architecture), cmp.Compare(a.file, b.file))
}

func sortEntries(packages []indexEntry) { slices.SortFunc(packages, compareEntries) }

func (p indexEntry) hasSameText(other indexEntry) bool { return p.text == other.text }

// writer writes and reads the indexes of one format.
type writer interface {
	// pool returns the directory of the packages, relative to the repository.
	pool() string
	// poolDepth returns the number of directories between the pool and a package.
	poolDepth() int
	// namesIn returns candidate index names for the entries of dir, the parent of a
	// directory of indexes. It may include names that are not indexes.
	namesIn(dir string) []string
	// neighbours returns the paths of all indexes of the format that clients can get from a directory.
	neighbours(dir string) ([]string, error)
	// describe reads the metadata of a package. ending is the extension of its file name,
	// one of the format's [Endings].
	describe(f io.ReaderAt, size int64, ending string) (packaging.Description, deb822.Paragraph, error)
	// findFaults returns the fields of a package that clients would reject.
	findFaults(f *os.File) ([]lint.Fault, error)
	// stem returns the file name, without its ending, that a package must have in order to
	// match the signer's decision about it.
	stem(d packaging.Description) string
	// newEntry reads a whole package from content, and returns its index entry. name is its
	// file name in the repository.
	newEntry(content io.Reader, name string, d packaging.Description, fields deb822.Paragraph) (indexEntry, error)
	// parse parses entries in the same way as the signer.
	parse(packages ...indexEntry) ([]repoindex.Entry, error)
	// relations returns the relations of an entry, which decide whether old versions stay.
	relations(p indexEntry) retention.Relations
	// indexName returns the name of the file that is signed.
	indexName() string
	// read returns the packages, the date and the expiry of the index in dir.
	read(dir string) (packages []indexEntry, date, until time.Time, err error)
	// readSigned parses the index in content, and gets its lists through open. The error
	// may be [ErrOtherTool].
	readSigned(content []byte, open OpenList) (indexContent, error)
	// readFields returns the fields that the publisher chose for the index in a directory.
	readFields(dir string) (deb822.Paragraph, error)
	// servedDir returns the directory in which clients find the index, relative to the
	// repository.
	servedDir() string
	// isOwnIndex reports whether the index in dir has the form that write produces.
	isOwnIndex(dir string) bool
	// hasOldLayout reports whether the index in dir has the layout of an earlier version of
	// this package, and so must be written again.
	hasOldLayout(dir string) bool
	// repair completes an index that was downloaded into dir, or returns an error that
	// names what is missing.
	repair(dir string) error
	// write writes an index of packages, which must be sorted, into dir. find returns the
	// current path of a package's file.
	write(dir string, packages []indexEntry, fields deb822.Paragraph, date, until time.Time, find func(file string) string) error
	// prepare adds to dir the files that clients of earlier indexes still need. It runs
	// before the index in dir is published.
	prepare(dir string) error
	// links maps each path that clients request to its target within the index's directory.
	// An empty target is the directory itself.
	links() map[string]string
}

// Open opens an index of the repository in dir, or creates it. name is the suite for apt,
// the name of the database for pacman, or [Repodata]. The directory may be a copy without
// symbolic links.
//
// Only one process at a time can open an index; for others the error wraps [ErrInUse]. Call
// [Repository.Close] at the end.
func Open(dir string, kind policy.IndexFormat, name string) (*Repository, error) {
	return open(dir, kind, name, false)
}

// OpenToRestore is like [Open], but treats a damaged index as missing instead of failing
// with [ErrDamaged]. [Repository.Base] is then empty, and the caller should call
// [Repository.Adopt].
func OpenToRestore(dir string, kind policy.IndexFormat, name string) (*Repository, error) {
	return open(dir, kind, name, true)
}

func open(dir string, kind policy.IndexFormat, name string, toRestore bool) (*Repository, error) {
	r, err := lock(dir, kind, name)
	if err != nil {
		return nil, err
	}
	r.toRestore = toRestore
	if err := r.load(); err != nil {
		return nil, errors.Join(fmt.Errorf("opening repository %s: %w", dir, err), r.lock.Close())
	}
	return r, nil
}

// lock returns a repository that is locked, but not read yet.
func lock(dir string, kind policy.IndexFormat, name string) (*Repository, error) {
	if name != filepath.Base(name) || strings.HasPrefix(name, ".") {
		return nil, fmt.Errorf("opening repository %s: %q cannot be the name of a file; the admins can give the index another published_as", dir, name)
	}
	r, err := locate(dir, kind, name)
	if err != nil {
		return nil, fmt.Errorf("opening repository %s: %w", dir, err)
	}
	r.lock, err = lockIndexes(r.indexes)
	if err != nil {
		return nil, fmt.Errorf("opening repository %s: %w", dir, err)
	}
	return r, nil
}

// load reads a locked repository. It also writes to the directory: it restores the symlinks
// of a downloaded copy, deletes any draft, and finishes an interrupted publication whose
// index is already current.
func (r *Repository) load() error {
	if err := webfile.Share(r.lock.File); err != nil {
		return err
	}
	if err := r.restoreLinks(); err != nil {
		return err
	}
	if err := r.read(); err != nil {
		return err
	}
	return r.readPending()
}

// layouts maps each format that can be published to a function that returns its directory
// of indexes and its writer.
var layouts = map[policy.IndexFormat]func(dir, name string) (indexes string, w writer){
	policy.IndexApt: func(dir, name string) (string, writer) {
		return filepath.Join(dir, "dists", "."+name), apt{name}
	},
	policy.IndexPacman: func(dir, name string) (string, writer) { return filepath.Join(dir, "."+name), pacman{name} },
	policy.IndexRPM:    func(dir, _ string) (string, writer) { return filepath.Join(dir, ".rpm", Repodata), rpm{} },
}

// locate returns a repository with its paths and format set, without locking or reading it.
func locate(dir string, kind policy.IndexFormat, name string) (*Repository, error) {
	format, err := indexformat.Lookup(kind)
	if err != nil {
		return nil, err
	}
	layout, known := layouts[kind]
	if !known {
		return nil, fmt.Errorf("this program cannot write an index for %s", kind)
	}
	indexes, w := layout(dir, name)
	return &Repository{dir: dir, indexes: indexes, format: format, writer: w, entries: map[string]repoindex.Entry{}}, nil
}

// inIndexes joins names to the path of the directory of indexes.
func (r *Repository) inIndexes(names ...string) string {
	return filepath.Join(r.indexes, filepath.Join(names...))
}

// read loads the published index, and resets all changes in memory.
func (r *Repository) read() error {
	*r = Repository{dir: r.dir, indexes: r.indexes, format: r.format, writer: r.writer, lock: r.lock, cache: r.cache, entries: r.entries, toRestore: r.toRestore, warnings: r.warnings, renamed: r.renamed}
	defer r.continueRenamed()
	r.base = r.Current()
	dir := r.inIndexes(currentLink)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		r.changed = true // there is no index yet
		return nil
	}
	err := r.readIndex(dir)
	switch {
	// An index that this user may not read does not count as damaged.
	case err == nil || errors.Is(err, fs.ErrPermission):
		return err
	case r.toRestore:
		r.base = ""
		return nil
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

func (r *Repository) readIndex(dir string) (err error) {
	r.packages, r.date, r.until, err = r.readThroughCache(dir)
	if err != nil {
		return err
	}
	r.listed = slices.Clone(r.packages)
	r.changed = r.writer.hasOldLayout(dir)
	r.fields, err = r.writer.readFields(dir)
	return err
}

// Current returns the path of the published index, which may not exist.
func (r *Repository) Current() string { return r.inIndexes(currentLink, r.writer.indexName()) }

// Base returns the path of the index that the next one continues, which may not exist. It
// is [Repository.Current] unless [Repository.Continue] has chosen another index. It is ""
// if [OpenToRestore] has found a damaged index.
func (r *Repository) Base() string { return r.base }

// Renew forces [Repository.Write] to write an index even if it lists the same packages.
func (r *Repository) Renew() { r.changed = true }

// Continue adopts the packages and fields of other, the same index under another name, if
// other has a later date than r.
func (r *Repository) Continue(other *Repository) {
	r.renamed = append(r.renamed, other)
	r.continueRenamed()
}

// continueRenamed implements [Repository.Continue], also after the changes were discarded.
func (r *Repository) continueRenamed() {
	for _, other := range r.renamed {
		if !other.date.After(r.date) {
			continue
		}
		r.base = other.base
		r.fields = FieldsUnder(r.name(), other.fields)
		r.packages = slices.Clone(other.packages)
		r.date = other.date
		r.changed = true
	}
}

// Write writes the new index and returns its path. Store the signatures in the same
// directory.
//
// The path is empty if no new index is needed: the published one lists the same packages,
// has this validity, at least half of it is left, and nothing else, such as
// [Repository.Renew] or a changed field, requires a new index.
//
// validity is for apt only. Zero means that the index never expires.
func (r *Repository) Write(date time.Time, validity time.Duration) (string, error) {
	// Another tool's index is still served here, and the caller has not chosen to replace
	// it.
	if r.hasPredecessor() && len(r.change.Replaces) == 0 {
		return "", r.foreignPathError(r.writer.servedDir())
	}
	var until time.Time
	// Without a validity, an index that expires must be replaced by one that does not.
	stale := !r.until.IsZero()
	if validity > 0 {
		// The published index is stale if it has another validity, or if more than half of
		// it has passed.
		until = date.Add(validity)
		stale = !r.until.Equal(r.date.Add(validity)) || date.After(r.date.Add(validity/2))
	}
	if !r.changed && !stale && slices.EqualFunc(r.packages, r.listed, indexEntry.hasSameText) {
		return "", nil
	}
	r.change.Number = r.publishedNumber() + 1
	dir := r.indexDir(r.change.Number)
	path := filepath.Join(dir, r.writer.indexName())
	err := os.RemoveAll(dir) // remove leftovers from a crash
	if err == nil {
		err = webfile.MakeDirectory(dir)
	}
	if err == nil {
		err = r.writer.write(dir, r.packages, r.fields, date, until, r.Path)
	}
	if err == nil {
		err = r.cacheWritten(path)
	}
	if err != nil {
		return "", fmt.Errorf("writing the index of %s: %w", r.dir, err)
	}
	r.change.Date = date
	return path, nil
}

func (r *Repository) indexDir(n int) string { return r.inIndexes(strconv.Itoa(n)) }

// publishedNumber returns the number of the published index, or 0 if there is none.
func (r *Repository) publishedNumber() int {
	target, _ := os.Readlink(r.inIndexes(currentLink))
	number, _ := strconv.Atoi(target)
	return number
}

// Close closes the repository, and discards all changes that were neither published nor kept.
func (r *Repository) Close() error {
	var err error
	if !r.kept {
		err = r.removeDraft()
	}
	return errors.Join(err, r.lock.Close())
}

// Found is an index that this package has written.
type Found struct {
	Name    string // for [Open]
	Current string // as from [Repository.Current], or where a downloaded copy has the index
	Note    []byte // the note that [Repository.Keep] stored with a pending index, or nil
}

// namesOfEntries is [writer.namesIn] for apt and pacman. It returns the names in dir
// without a leading dot. From the name of a visible file it removes ".db".
func namesOfEntries(dir string) []string {
	var names []string
	entries, _ := os.ReadDir(dir) // a new repository has none
	for _, e := range entries {
		name, hidden := strings.CutPrefix(e.Name(), ".")
		if !hidden && !e.IsDir() {
			name = strings.TrimSuffix(name, ".db")
		}
		names = append(names, name)
	}
	return names
}

// Find returns the indexes of the format kind that this package has written in dir:
// published, pending, or in a downloaded copy. It takes no lock.
func Find(dir string, kind policy.IndexFormat) []Found {
	layout, err := locate(dir, kind, "any")
	if err != nil {
		return nil // none can have been written
	}
	var all []Found
	for _, name := range layout.writer.namesIn(filepath.Dir(layout.indexes)) {
		if slices.ContainsFunc(all, func(f Found) bool { return f.Name == name }) {
			continue
		}
		r, _ := locate(dir, kind, name) // the format is known
		// readChange succeeds only if an index is pending.
		c, err := r.readChange()
		if r.publishedNumber() > 0 {
			all = append(all, Found{name, r.Current(), c.Note})
		} else if copied := r.findCopy(); copied != "" || err == nil {
			all = append(all, Found{name, cmp.Or(copied, r.Current()), c.Note})
		}
	}
	return all
}
