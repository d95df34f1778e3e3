package coverage

import (
	"fmt"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// MaxPackages is the largest number of packages in an index. Debian has half a million in
// all architectures together.
const MaxPackages = 2 << 20

// MaxListing is the maximum size of a [Listing] in memory, in bytes. Each file counts as
// 384 bytes plus the length of its path, names and versions, which leaves room for about
// 500,000 files.
const MaxListing = 256 << 20

// sizeOfListed is the fixed size that each file counts toward [MaxListing], including its
// share of the lookup maps here and in the reader. It must never be increased: if the last
// signed index became too large to read, no index could follow it.
const sizeOfListed = 384

// Listing holds the package files of a repository index, in the form that [Judge] checks.
// An index consists of lists, such as apt's Packages files, and a list has an entry for
// each file. A Listing holds each file once, even if several lists name it.
type Listing struct {
	format        *indexformat.Format // nil in the zero value, which lists nothing
	packages      []*listedFile
	files         map[attest.Digest]uint32 // position in packages, by SHA-256
	lists         map[string][]uint32      // positions in packages, by the name of the list; pacman has one list
	size          int                      // bytes counted toward [MaxListing]
	architectures map[string]struct{}      // the result of [Listing.Architectures], as a set
	// fileLists is true if some entry has a list of the files that its package installs.
	fileLists bool
}

// listedFile is one package file of an index, merged from all entries with its SHA-256.
// Listings share these values, so a listedFile must not be modified after it was added to a
// listing.
type listedFile struct {
	text     repoindex.TextID // identifies the entry's text; zero if it is unknown, or if entries differ
	path     string
	identity packageIdentity // as given by the first entry
	// irregular is the reason why no decision in the log can vouch for the file as it is
	// listed, or "" if one can.
	irregular string
	relations attest.Digest // digest of the dependencies, conflicts and similar fields in the entry
	sha256    attest.Digest
	sha512    *attest.Digest512 // nil if the index names none
	served    *servedFile       // the signed form of an rpm package; nil for other formats
	id        attest.Key        // key of the package's name and architecture, the same for all versions
	// A package for all architectures replaces a package for a specific architecture, and
	// vice versa. To match them, files are divided into these two classes. classKey is the
	// package's key in the file's own class, and otherClassKey is its key in the other
	// class. For example, a file of hello for amd64 has the classKey of (hello, "*") and
	// the otherClassKey of (hello, "all"). A listed file replaces a departed file whose
	// otherClassKey equals its classKey.
	classKey, otherClassKey attest.Key
	// hasUnusualName is true if the file name does not begin with the entry's name, version
	// and architecture in the format's usual way, as hello_1.2_amd64.deb does. It is always
	// false for an rpm, which may have any file name.
	hasUnusualName bool
	// hasAliases is true if another entry gives the file a different name, version,
	// architecture or source.
	hasAliases bool
}

// packageIdentity holds the name, architecture, version, source and source version that an
// entry gives a package. They are joined into one string, which takes much less memory than
// five. The separator is NUL, which no entry contains.
type packageIdentity string

func newPackageIdentity(name, architecture, version, source, sourceVersion string) packageIdentity {
	return packageIdentity(strings.Join([]string{name, architecture, version, source, sourceVersion}, "\x00"))
}

func (k packageIdentity) name() string {
	name, _, _ := strings.Cut(string(k), "\x00")
	return name
}

func (k packageIdentity) architecture() string { return k.split().Architecture }
func (k packageIdentity) version() string      { return k.split().Version }

// split is the inverse of [newPackageIdentity]. The result has no Kind.
func (k packageIdentity) split() pkgname.Package {
	var parts [5]string
	rest := string(k)
	for i := range parts {
		parts[i], rest, _ = strings.Cut(rest, "\x00")
	}
	return pkgname.Package{Name: parts[0], Architecture: parts[1], Version: parts[2], Source: parts[3], SourceVersion: parts[4]}
}

// Special architectures in package keys.
const (
	archAll      = "all" // the package is for all architectures
	archSpecific = "*"   // the package is for one specific architecture, whichever that is
)

// keysOf returns the keys that identify a package regardless of its version. See the fields
// of the same names in [listedFile].
func keysOf(name, architecture string) (id, classKey, otherClassKey attest.Key) {
	id = attest.KeyOfPackage(name, architecture)
	if architecture == archAll {
		return id, id, attest.KeyOfPackage(name, archSpecific)
	}
	return id, attest.KeyOfPackage(name, archSpecific), attest.KeyOfPackage(name, archAll)
}

// file returns the file's name without its path.
func (p *listedFile) file() string { return path.Base(p.path) }

// key returns the key by which decisions about indexes name the file.
func (p *listedFile) key() attest.Key { return attest.KeyOf(p.sha256) }

// asRemoved returns the two records that a decision lists if p leaves the index without a
// successor.
func (p *listedFile) asRemoved() []attest.Removed {
	return []attest.Removed{{Package: p.id, File: p.key()}, {Package: p.otherClassKey, File: p.key()}}
}

const (
	// Values of the field irregular of [listedFile].
	reasonOtherName  = "in the index it has another name, version or architecture than in its file name"
	reasonOtherEntry = "another entry gives the same file another name, version or architecture"
)

// add records p as an entry of the named list. Several lists may name one file, such as a
// file for all architectures. Clients may use any of these entries, so add merges them. It
// fails if the listing exceeds its limits, or if the entries have different SHA-512 values.
func (l *Listing) add(list string, p *listedFile) error {
	if l.files == nil {
		l.files = map[attest.Digest]uint32{}
	}
	if l.lists == nil {
		l.lists = map[string][]uint32{}
	}
	i, known := l.files[p.sha256]
	if known {
		l.lists[list] = append(l.lists[list], i)
		return l.mergeAt(i, p)
	}
	l.size += sizeOfListed + len(p.path) + len(p.identity) + len(p.irregular)
	if len(l.packages) == MaxPackages || l.size > MaxListing {
		return fmt.Errorf("the index lists too many packages: the first %d take %d MiB, which is the limit; split it into several indexes", len(l.packages), l.size>>20)
	}
	i = uint32(len(l.packages))
	l.packages = append(l.packages, p)
	l.files[p.sha256] = i
	l.lists[list] = append(l.lists[list], i)
	return nil
}

// mergeAt merges the entry other into l.packages[i]. Other listings may share that value,
// so it replaces the value with a modified copy.
func (l *Listing) mergeAt(i uint32, other *listedFile) error {
	merged := *l.packages[i]
	err := merged.merge(other)
	// If the merge changed anything, no single entry's text describes the file any more.
	if merged != *l.packages[i] {
		merged.text = repoindex.TextID{}
		l.packages[i] = new(merged)
	}
	return err
}

// merge merges other, a further entry for the same file, into p. If the entries disagree,
// it marks p as irregular. If their relations differ, it sets p.relations to a digest that
// no vote has. Two different SHA-512 values are an error.
func (p *listedFile) merge(other *listedFile) error {
	p.hasAliases = p.hasAliases || other.identity != p.identity
	if other.relations != p.relations {
		// The resulting digest is not that of any relations, so no vote can match it.
		p.relations = attest.SHA256(slices.Concat(p.relations[:], other.relations[:]))
	}
	if p.irregular == "" && !p.agreesWith(other) {
		p.irregular = reasonOtherEntry
	}
	if p.sha512 == nil {
		p.sha512 = other.sha512
	}
	if other.sha512 != nil && *other.sha512 != *p.sha512 {
		return fmt.Errorf("file %s is listed with two different SHA512 values", other.path)
	}
	return nil
}

// agreesWith reports whether other, a further entry for the same file, is regular and has
// the same identity and file name as p, so that one decision can vouch for both entries.
func (p *listedFile) agreesWith(other *listedFile) bool {
	if other.irregular != "" || other.identity != p.identity {
		return false
	}
	return other.file() == p.file() && other.hasUnusualName == p.hasUnusualName
}

// hasSameEntry reports whether q lists the file with the same [packageIdentity] and the
// same hasAliases as p, and with p's SHA-512 if p has one. It ignores paths and relations.
// q is the same file in another listing, or nil.
//
// The comparison matters because, under another name or a higher version, clients would
// install the file in place of something else.
func (p *listedFile) hasSameEntry(q *listedFile) bool {
	if q == nil {
		return false
	}
	if q.identity != p.identity || q.hasAliases != p.hasAliases {
		return false
	}
	// An entry may drop its SHA-512, but a new or changed SHA-512 could identify a
	// different file.
	if p.sha512 == nil {
		return true
	}
	return q.sha512 != nil && *q.sha512 == *p.sha512
}

// pairs yields each file of l together with the file in other that has the same SHA-256, or
// with nil.
func (l *Listing) pairs(other *Listing) iter.Seq2[*listedFile, *listedFile] {
	return func(yield func(p, q *listedFile) bool) {
		next := uint32(0)
		for _, p := range l.packages {
			var q *listedFile
			if at, found := other.find(p, next); found {
				q = other.packages[at]
				next = at + 1
			}
			if !yield(p, q) {
				return
			}
		}
	}
}

// find returns the position in l.packages of the file with p's SHA-256. It tries the
// position expected first, which saves most map lookups, because successive versions of an
// index have nearly the same order.
func (l *Listing) find(p *listedFile, expected uint32) (at uint32, found bool) {
	if int(expected) < len(l.packages) && l.packages[expected].sha256 == p.sha256 {
		return expected, true
	}
	at, found = l.files[p.sha256]
	return at, found
}

// Len returns the number of package files.
func (l *Listing) Len() int { return len(l.packages) }

// Files yields the path and the SHA-256 of each package file.
func (l *Listing) Files() iter.Seq2[string, attest.Digest] {
	return func(yield func(string, attest.Digest) bool) {
		for _, p := range l.packages {
			if !yield(p.path, p.sha256) {
				return
			}
		}
	}
}

// SamePackages reports whether two indexes list the same files, with the same paths, names,
// versions, architectures and sources in each file's first entry. Where l has a SHA-512,
// other must have the same one. The order of the files does not matter.
func (l *Listing) SamePackages(other *Listing) bool {
	for p, q := range l.pairs(other) {
		if !p.hasSameEntry(q) || q.path != p.path {
			return false
		}
	}
	return l.Len() == other.Len()
}

// HasFileLists reports whether the index is a pacman database with lists of files, as
// NAME.files is.
func (l *Listing) HasFileLists() bool { return l.fileLists }

// Architectures returns the sorted architectures of the packages, without the architecture
// that stands for all machines. It returns none for a format such as apt, where one index
// has many architectures.
func (l *Listing) Architectures() []string { return slices.Sorted(maps.Keys(l.architectures)) }
