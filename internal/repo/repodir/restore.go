package repodir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// ErrOtherTool means that an index has a form that this package does not write, and
// therefore cannot continue.
var ErrOtherTool = errors.New("another tool has written it")

// OpenList opens a list of packages that an index file names.
type OpenList func(repoindex.File) (io.ReadCloser, error)

// indexContent holds the parts of a signed index that the next index inherits.
type indexContent struct {
	packages []indexEntry
	fields   deb822.Paragraph
	date     time.Time
}

// Adopt makes the next index continue content, a signed index that the directory lacks, as
// when a repository is restored. The next index gets the packages and the fields of that
// index, and [Repository.NextDate] returns a later date. The caller must have verified
// content, and open must check each list against its digest.
func (r *Repository) Adopt(content []byte, open OpenList) error {
	signed, err := r.writer.readSigned(content, open)
	if err != nil {
		return err
	}
	for _, p := range signed.packages {
		if !r.isPoolFile(p.file) {
			return fmt.Errorf("%w: it lists the file %.200q", ErrOtherTool, p.file)
		}
	}
	sortEntries(signed.packages)
	r.packages = signed.packages
	r.fields = FieldsUnder(r.name(), signed.fields)
	r.date = signed.date
	r.changed = true
	return nil
}

// isPoolFile reports whether file has the form of a package's path in the pool, the
// repository's directory of packages. For apt, it accepts the pool of any suite, because an
// index keeps its files when the policy renames it.
func (r *Repository) isPoolFile(file string) bool {
	// Only rpm has SignerReadsPackages set.
	if r.format.SignerReadsPackages {
		_, err := pkgname.ParseRPMPath(file)
		return err == nil
	}
	name := path.Base(file)
	if !plainName.MatchString(name) || EndingOf(r.format, name) == "" {
		return false
	}
	// pacman keeps its packages in the repository's top directory.
	if r.writer.pool() == "." {
		return file == name
	}
	suite := path.Base(path.Dir(file))
	return !strings.HasPrefix(suite, ".") && file == path.Join(path.Dir(r.writer.pool()), suite, name)
}

// Packages returns the entries of the next index.
func (r *Repository) Packages() ([]repoindex.Entry, error) {
	if r.format.SignerReadsPackages { // An rpm's entry is parsed when it is read.
		return r.writer.parse(r.packages...)
	}
	unknown := slices.DeleteFunc(slices.Clone(r.packages), func(p indexEntry) bool {
		_, isKnown := r.entries[p.text]
		return isKnown
	})
	parsed, err := r.writer.parse(unknown...)
	if err != nil {
		return nil, fmt.Errorf("reading the entries of the index: %w", err)
	}
	for i, p := range unknown {
		r.entries[p.text] = parsed[i]
	}
	entries := make([]repoindex.Entry, len(r.packages))
	for i, p := range r.packages {
		entries[i] = r.entries[p.text]
	}
	return entries, nil
}

// Has reports whether the repository has the file of an entry, with the right content.
func (r *Repository) Has(e repoindex.Entry) bool { return hasDigest(r.Path(e.File), ServedSHA256(e)) }

// ServedSHA256 returns the digest of the file that clients download for an entry. For an
// rpm, whose signature is embedded, it can differ from e.SHA256, the digest of the file as
// it was built.
func ServedSHA256(e repoindex.Entry) attest.Digest { return cmp.Or(e.Served, e.SHA256) }

// PutBack copies the file at from into the pool as the file of e, with its signature if
// there is one next to it. Unlike with [Repository.Add], the file stays even if no index is
// published afterwards.
func (r *Repository) PutBack(e repoindex.Entry, from string) error {
	if !r.isPoolFile(e.File) {
		return fmt.Errorf("%.200q cannot be a file of this repository", e.File)
	}
	if !hasDigest(from, ServedSHA256(e)) {
		return fmt.Errorf("%s does not have the SHA-256 that the index lists for %s", from, e.File)
	}
	to := r.Path(e.File)
	if err := webfile.MakeDirectory(filepath.Dir(to)); err != nil {
		return err
	}
	// Copy the signature first, because a repeated run skips a package that already exists.
	if err := osfile.IgnoreMissing(copyFile(from+".sig", to+".sig")); err != nil {
		return err
	}
	return copyFile(from, to)
}

// WithScratch calls use with an empty directory on the repository's disk, and deletes the directory
// afterwards. If the process is killed, the next [Open] deletes it.
func (r *Repository) WithScratch(use func(dir string) error) error {
	dir := r.inIndexes(draftDir, "scratch")
	if err := webfile.MakeDirectory(dir); err != nil {
		return err
	}
	err := use(dir)
	return errors.Join(err, os.RemoveAll(dir))
}
