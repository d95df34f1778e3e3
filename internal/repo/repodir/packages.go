package repodir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// plainName matches the names of package files that all clients and web servers interpret
// in the same way. Its length limit leaves room for a signature's extension in every file
// system.
var plainName = regexp.MustCompile(`^[A-Za-z0-9@_+][A-Za-z0-9@_+.:~-]{0,239}$`)

// isPlainName reports whether a package can have this name. Only the version of an rpm can contain a caret.
func (r *Repository) isPlainName(name string) bool {
	// The format is rpm, the only one whose signer reads the packages.
	if r.format.SignerReadsPackages {
		return pkgname.IsRPMFileName(name)
	}
	return plainName.MatchString(name)
}

// Add lists the package at the path from in the next index. It copies the package, and a
// signature file next to it, into the draft: the directory that collects changes until they
// are published. A file is renamed if its name does not state the package's name, version
// and architecture in a known form.
//
// The package replaces the listed version for its architecture, unless the index keeps
// several versions. [Repository.replacedBy] has the exact rules.
func (r *Repository) Add(from string) error {
	p, err := r.describe(from)
	if err == nil {
		err = r.add(from, p, r.replacedBy(p))
	}
	if err != nil {
		return fmt.Errorf("adding %s: %w", from, err)
	}
	return nil
}

// Downgrade names an added file, Lower, and the file with a higher version that it
// replaces.
type Downgrade struct{ Lower, Higher string }

// Downgrades returns the added packages that replace a higher version.
func (r *Repository) Downgrades() []Downgrade { return r.downgrades }

// describe returns the entry for a package file.
func (r *Repository) describe(from string) (indexEntry, error) {
	p, _, err := r.readFile(from)
	return p, err
}

// readFile returns the index entry and the metadata of the package at the path from.
func (r *Repository) readFile(from string) (indexEntry, packaging.Description, error) {
	f, err := os.Open(from)
	if err != nil {
		return indexEntry{}, packaging.Description{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return indexEntry{}, packaging.Description{}, err
	}
	ending := cmp.Or(EndingOf(r.format, from), r.format.PackageEnding)
	d, fields, err := r.writer.describe(f, info.Size(), ending)
	if err != nil {
		return indexEntry{}, packaging.Description{}, err
	}
	name, err := r.nameInPool(PackageFile{Description: d, Path: from, Ending: ending})
	if err != nil {
		return indexEntry{}, packaging.Description{}, err
	}
	p, err := r.writer.newEntry(f, name, d, fields)
	return p, d, err
}

// nameInPool returns the name that a package file gets in the pool, the repository's
// directory of packages. A file keeps its name if the name is plain, and has either the
// format's standard form or a form that is allowed for releases from a Git tag. Otherwise
// it gets the standard name.
func (r *Repository) nameInPool(file PackageFile) (string, error) {
	name := filepath.Base(file.Path)
	stem := r.writer.stem(file.Description)
	_, isTagName := pkgname.Package(file.Description).FitsName(name) // the signer's decision names the file, so it must keep this name
	// The standard form is the stem, such as hello_1.2-1_amd64, followed by an extension.
	if !isTagName && !strings.HasPrefix(name, stem+".") || !r.isPlainName(name) {
		name = stem + file.Ending
	}
	if !r.isPlainName(name) {
		return "", fmt.Errorf("%.300q cannot be the name of a file in a repository; build the package with a shorter name and version, of ASCII letters, digits and +-.~", name)
	}
	return name, nil
}

// add copies the package at the path from into the draft, and lists its entry p in place of
// the entries in old. If old already has the same entry, add only restores the file and
// updates its signature.
//
// add records p's file in r.given and, if it was not listed before, in r.entered. It
// records the displaced files in r.replaced, so that [Repository.Remove] still accepts them.
func (r *Repository) add(from string, p indexEntry, old []indexEntry) error {
	isListed := slices.ContainsFunc(old, p.hasSameText)
	if !isListed {
		if err := r.checkNew(from, p); err != nil {
			return err
		}
	}
	if rival, found := r.findGiven(p, old); found {
		return r.bothAddedError(p, rival)
	}
	// Refuse a new entry whose path another listed entry already has. stagePackage compares
	// only with the file in the pool, so it cannot be relied on in two cases. During a
	// restore, that file may be missing. And a version that stays listed may have the same
	// path, because a file name has no epoch. If neither case applies, mayReplaceFile leaves
	// the comparison to stagePackage.
	hasSameFile := func(entry indexEntry) bool { return entry.file == p.file }
	mayReplaceFile := !r.toRestore && slices.ContainsFunc(old, hasSameFile)
	if !isListed && !mayReplaceFile && slices.ContainsFunc(r.entriesNamed(p.name), hasSameFile) {
		return otherContentError(p.file)
	}
	if err := r.stagePackage(from, p.file, isListed); err != nil {
		return err
	}
	if err := r.stageSignature(from+".sig", p.file+".sig"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	r.given = append(r.given, p.file)
	if isListed {
		return nil
	}
	for _, entry := range old {
		if entry.file != p.file {
			r.replaced = append(r.replaced, entry.file)
		}
		if r.format.CompareVersions(entry.version, p.version) > 0 {
			r.downgrades = append(r.downgrades, Downgrade{path.Base(p.file), path.Base(entry.file)})
		}
	}
	r.insertEntry(p, old)
	r.entered = append(r.entered, p.file)
	return nil
}

// findGiven returns an entry in old, the entries that p would replace, whose file was added
// in the same run and differs from p's.
func (r *Repository) findGiven(p indexEntry, old []indexEntry) (indexEntry, bool) {
	for _, entry := range old {
		if entry.file != p.file && slices.Contains(r.given, entry.file) {
			return entry, true
		}
	}
	return indexEntry{}, false
}

// ErrClash is wrapped by the error of [Repository.Add] for a file that would replace another file of the
// same run. Add has then changed nothing, so the caller can go on to find all such files.
var ErrClash = errors.New("is added too")

func (r *Repository) bothAddedError(p, other indexEntry) error {
	if r.isSameVersion(p, other) {
		return fmt.Errorf("%s %w, and is the same version of %s; name only the file that clients are to get", path.Base(other.file), ErrClash, p.name)
	}
	err := fmt.Errorf("%s %w, and only one version of %s can be listed; name only the one that clients are to get", path.Base(other.file), ErrClash, p.name)
	if !r.format.ManyVersions {
		return err
	}
	return failure.Advise(err, "to list older versions too, pass --keep with their number, or --keep all")
}

// Path returns the current path on disk of file, which is relative to the repository. An
// added file stays in the draft or pending directory until the index is published.
func (r *Repository) Path(file string) string {
	switch {
	case !slices.Contains(r.change.Added, file):
		return filepath.Join(r.dir, filepath.FromSlash(file))
	case r.kept:
		return r.inIndexes(pendingDir, addedFiles, path.Base(file))
	}
	return r.inIndexes(draftDir, addedFiles, path.Base(file))
}

// stagePackage copies the package at from into the draft, unless the repository already has
// it under name. A name must never get different content, so an existing file with other
// content is an error. The exception is isListed: the index lists exactly this package, so
// the existing file is damaged and is replaced.
func (r *Repository) stagePackage(from, name string, isListed bool) error {
	data, err := os.Open(from)
	if err != nil {
		return err
	}
	defer data.Close()
	old, err := os.Open(r.Path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return r.stageFile(data, name)
	}
	if err != nil {
		return err
	}
	defer old.Close()
	if sameContent(data, old) {
		return nil
	}
	if !isListed {
		return otherContentError(name)
	}
	if _, err := data.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return r.stageFile(data, name)
}

func otherContentError(file string) error {
	return fmt.Errorf("%s is in the repository with other content; build the new content with a new version, which must differ in more than its epoch", file)
}

// stageSignature copies a signature into the draft. It may replace an existing signature,
// because a package can outlive the key that signed it first.
func (r *Repository) stageSignature(from, name string) error {
	data, err := os.Open(from)
	if err != nil {
		return err
	}
	defer data.Close()
	return r.stageFile(data, name)
}

func (r *Repository) stageFile(data io.Reader, name string) error {
	// The draft has no directories, and the name of an rpm leaves out its epoch.
	isNamesake := func(added string) bool { return added != name && path.Base(added) == path.Base(name) }
	if slices.ContainsFunc(r.change.Added, isNamesake) {
		return fmt.Errorf("another file with the name %s %w; name only the file that clients are to get", path.Base(name), ErrClash)
	}
	if err := webfile.MakeDirectory(r.inIndexes(draftDir, addedFiles)); err != nil {
		return err
	}
	if err := webfile.Copy(r.inIndexes(draftDir, addedFiles, path.Base(name)), data); err != nil {
		return err
	}
	if !slices.Contains(r.change.Added, name) {
		r.change.Added = append(r.change.Added, name)
	}
	return nil
}

// sameContent reports whether a and b have the same content. It returns false if either
// cannot be read.
func sameContent(a, b io.Reader) bool {
	first, _, errA := osfile.ReadDigest(a)
	second, _, errB := osfile.ReadDigest(b)
	return errA == nil && errB == nil && first == second
}

// epochInName matches the epoch that apt-get download puts into a file name.
var epochInName = regexp.MustCompile(`_[0-9]+(%3[aA]|:)`)

// Remove removes a package from the next index. [Repository.Publish] then deletes its file,
// unless another index may still list it. file is the package's name in the repository,
// with any directory, or the path that was passed to Add.
func (r *Repository) Remove(file string) error {
	name := filepath.Base(file)
	names := []string{name, epochInName.ReplaceAllString(name, "_")}
	if p, err := r.describe(file); err == nil {
		names = append(names, path.Base(p.file))
	}
	if slices.ContainsFunc(names, r.remove) {
		return nil
	}
	// The package is not listed. Check whether the pool still has it, for a better error.
	for _, own := range names {
		for _, unlisted := range r.storedAs(own) {
			stored := r.Path(unlisted)
			if !osfile.Exists(stored) {
				continue
			}
			return failure.Advise(fmt.Errorf("removing %s: the file is in the repository, but the index does not list it any more", name),
				"replaced files stay for clients with an older index; delete %s yourself, or all such files with --prune", stored)
		}
	}
	return fmt.Errorf("removing %s: the repository does not list it", name)
}

// remove schedules the listed or replaced file with the base name name for deletion, and
// takes it out of the next index. It reports whether there is such a file.
func (r *Repository) remove(name string) bool {
	hasName := func(file string) bool { return path.Base(file) == name }
	var file string
	if i := slices.IndexFunc(r.packages, func(p indexEntry) bool { return hasName(p.file) }); i >= 0 {
		file = r.packages[i].file
		r.packages = slices.Delete(r.packages, i, i+1)
		r.replaced = append(r.replaced, file)
	} else if i := slices.IndexFunc(r.replaced, hasName); i >= 0 {
		file = r.replaced[i]
	} else {
		return false
	}
	r.change.Removed = append(r.change.Removed, file)
	return true
}
