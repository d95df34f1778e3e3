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
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/pure/tagpackage"
)

// MaxPackages is the largest number of packages in an index. Debian has half a million in
// all architectures together.
const MaxPackages = 2 << 20

// MaxListing is the largest size of a [Listing] in memory, in bytes. A package counts 384 bytes
// and the length of its path, names and versions. So there is room for about 500,000 files.
const MaxListing = 256 << 20

// sizeOfListed includes the maps that find a package, here and in the reader. It must not grow: the
// last signed index must stay readable, or no other could follow it.
const sizeOfListed = 384

// Listing is the list of packages of a repository index. It has each file once.
type Listing struct {
	format        *indexformat.Format // nil in the zero value, which lists nothing
	packages      []*listedFile
	files         map[attest.Digest]uint32 // place in packages, by the files' SHA-256
	lists         map[string][]uint32      // places in packages, by the name of each list of apt; pacman has one list
	size          int                      // see [MaxListing]
	architectures map[string]struct{}      // see [Listing.Architectures]
	fileLists     bool
}

// listedFile is one package file of an index. Listings share it, so it never changes once it is in one.
type listedFile struct {
	text     repoindex.TextID // of the entry from which all else follows; zero if unknown, or if entries differ
	path     string
	identity packageIdentity // by its first entry
	// irregular says why no decision can cover the file as it is listed, "" if one can.
	irregular string
	relations attest.Digest // of their text, whether or not the policy compares them
	sha256    attest.Digest
	sha512    *attest.Digest512 // nil if the index names none
	served    *servedFile       // nil unless the signer reads the packages of the format
	id        attest.Key        // of the package in its architecture, whatever its version
	// A package for all architectures takes the place of a package for a single architecture, and
	// the other way round. So a file that is listed under the key beside replaces the files that
	// have left under the key instead.
	classKey, otherClassKey attest.Key
	// reasonOtherName says that the file does not have the name that usually follows from its entry.
	hasUnusualName bool
	// hasAliases says that another entry gives the file another name, version, architecture or source.
	hasAliases bool
}

// packageIdentity is what an entry says of a package: name, architecture, version, source and the source's
// version. One string takes much less memory than five. NUL separates them, because no entry has a NUL.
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

// split is the reverse of [newPackageIdentity]. The result has no Kind.
func (k packageIdentity) split() tagpackage.Package {
	var parts [5]string
	rest := string(k)
	for i := range parts {
		parts[i], rest, _ = strings.Cut(rest, "\x00")
	}
	return tagpackage.Package{Name: parts[0], Architecture: parts[1], Version: parts[2], Source: parts[3], SourceVersion: parts[4]}
}

// Architectures in keys of packages.
const (
	archAll      = "all" // the package is for all architectures
	archSpecific = "*"   // it is for one, whichever that is
)

// keysOf returns the keys by which versions of the same package find each other.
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

// asRemoved returns what a decision records if the file leaves the index without a successor.
func (p *listedFile) asRemoved() []attest.Removed {
	return []attest.Removed{{Package: p.id, File: p.key()}, {Package: p.otherClassKey, File: p.key()}}
}

const (
	reasonOtherName  = "in the index it has another name, version or architecture than in its file name"
	reasonOtherEntry = "another entry gives the same file another name, version or architecture"
)

// add takes in a package of a list. Several lists may name one file, such as a file for all
// architectures, and a client believes each of them.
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

// mergeAt takes in another entry for the file at a place. Other listings may share the file, so it
// changes a copy.
func (l *Listing) mergeAt(i uint32, other *listedFile) error {
	merged := *l.packages[i]
	err := merged.merge(other)
	if merged != *l.packages[i] {
		merged.text = repoindex.TextID{}
		l.packages[i] = new(merged)
	}
	return err
}

// merge takes in another entry for the same file.
func (p *listedFile) merge(other *listedFile) error {
	p.hasAliases = p.hasAliases || other.identity != p.identity
	if other.relations != p.relations {
		// No text has the resulting digest, so no vote can match it.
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

// agreesWith reports whether a decision that covers this entry also covers another entry for the same file.
func (p *listedFile) agreesWith(other *listedFile) bool {
	if other.irregular != "" || other.identity != p.identity {
		return false
	}
	return other.file() == p.file() && other.hasUnusualName == p.hasUnusualName
}

// hasSameEntry reports whether q, the same file in another listing or nil, is the same package there. Under
// another name or a higher version, clients would install the file in place of something else.
func (p *listedFile) hasSameEntry(q *listedFile) bool {
	if q == nil {
		return false
	}
	if q.identity != p.identity || q.hasAliases != p.hasAliases {
		return false
	}
	// An entry may lose its SHA-512. But a new or changed SHA-512 could stand for another file.
	if p.sha512 == nil {
		return true
	}
	return q.sha512 != nil && *q.sha512 == *p.sha512
}

// pairs yields each package together with the same file in another listing, or with nil.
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

// find returns the place of a file. It tries the expected place first, because two versions of an
// index have nearly the same order. That saves most lookups.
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

// SamePackages reports whether two indexes list the same files, under the same paths, names
// and versions. The order does not matter.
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

// Architectures returns the sorted architectures of the packages, except the architecture that means all
// machines. It returns none for a format such as apt, where one index has many architectures.
func (l *Listing) Architectures() []string { return slices.Sorted(maps.Keys(l.architectures)) }
