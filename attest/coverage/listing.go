package coverage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// ReadIndex reads the packages of a repository index. content is the signed file, such as a
// Release file, and rules gives its format. open opens the package lists that the index
// names, as for [repoindex.Release.Read]. ReadIndex fails for an unknown format, and stops
// at the next entry when ctx is done.
//
// For an rpm index, the caller must also compare the entries that [Listing.Unconfirmed]
// returns with their package files.
func ReadIndex(ctx context.Context, rules *policy.Index, content []byte, open func(repoindex.File) (io.ReadCloser, error)) (*Listing, error) {
	return read(ctx, rules.Format, byText{}, func(f *indexformat.Format, each func(repoindex.Entry) error) error {
		index, err := indexfile.Parse(f, content)
		if err != nil {
			return err
		}
		return index.Read(open, rules.MayMiss, each)
	})
}

// ReadNext is like [ReadIndex], but reuses the apt entries that l already has, which is
// much faster and shares their memory. The reuse works only if l is itself a result of
// ReadNext. It does not modify l. It may skip opening a list that has the same digests as
// another list, so use it only if open finds files by their digests.
func (l *Listing) ReadNext(ctx context.Context, rules *policy.Index, content []byte, open func(repoindex.File) (io.ReadCloser, error)) (*Listing, error) {
	cache := l.byText()
	return read(ctx, rules.Format, cache, func(f *indexformat.Format, each func(repoindex.Entry) error) error {
		index, err := indexfile.Parse(f, content)
		if err != nil {
			return err
		}
		return index.ReadAgain(open, rules.MayMiss, cache.lookup, each)
	})
}

// ReadApt is [ReadAptContext] without a deadline.
func ReadApt(release *repoindex.Release, open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool) (*Listing, error) {
	return ReadAptContext(context.Background(), release, open, mayMiss)
}

// ReadAptContext reads the package lists of an apt repository. It stops at the next entry when ctx
// ends. It passes open and mayMiss to [repoindex.Release.Read].
func ReadAptContext(ctx context.Context, release *repoindex.Release, open func(repoindex.File) (io.ReadCloser, error), mayMiss func(name string) bool) (*Listing, error) {
	return read(ctx, policy.IndexApt, nil, func(_ *indexformat.Format, each func(repoindex.Entry) error) error {
		return release.Read(open, mayMiss, each)
	})
}

// ReadPacman is [ReadPacmanContext] without a deadline.
func ReadPacman(database io.Reader) (*Listing, error) {
	return ReadPacmanContext(context.Background(), database)
}

// ReadPacmanContext reads the packages in a pacman database. It stops at the next entry
// when ctx ends. It refuses entries that contain a signature, because pacman would check
// that signature instead of the digest on which the rebuilders voted.
func ReadPacmanContext(ctx context.Context, database io.Reader) (*Listing, error) {
	return read(ctx, policy.IndexPacman, nil, func(_ *indexformat.Format, each func(repoindex.Entry) error) error {
		return repoindex.ReadPacman(database, each)
	})
}

// read builds a listing from the entries that parse passes to its callback. It reuses the
// files in cache, and adds new files to it. cache may be nil if parse does not set the
// entries' Text.
func read(ctx context.Context, format policy.IndexFormat, cache byText, parse func(f *indexformat.Format, each func(repoindex.Entry) error) error) (*Listing, error) {
	f, err := indexformat.Lookup(format)
	if err != nil {
		return nil, err
	}
	l := &Listing{format: f, files: make(map[attest.Digest]uint32, len(cache)), architectures: map[string]struct{}{}}
	err = parse(f, func(e repoindex.Entry) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if p := cache[e.Text]; p != nil {
			return l.add(e.List, p)
		}
		count := l.Len()
		if err := l.addEntry(e); err != nil {
			return err
		}
		if l.Len() > count { // Cache a newly listed file, because further lists may have the same entry.
			cache.add(l.packages[count])
		}
		return nil
	})
	return l, err
}

// byText is a cache of listed files, keyed by the text of their entries, so that an
// unchanged entry need not be parsed again.
type byText map[repoindex.TextID]*listedFile

// byText returns a new cache with the files of l.
func (l *Listing) byText() byText {
	cache := make(byText, len(l.packages))
	for _, p := range l.packages {
		cache.add(p)
	}
	return cache
}

// add caches p if the text of its entry is known. It skips an irregular entry (one that no
// decision can vouch for, as with capitals in its name), because the listing may spell its
// names differently than the text does.
func (cache byText) add(p *listedFile) {
	if p.text != (repoindex.TextID{}) && p.irregular == "" {
		cache[p.text] = p
	}
}

// lookup returns the cached entry for text. Only its names, versions, architecture, path
// and SHA-256 are set.
func (cache byText) lookup(text repoindex.TextID) (repoindex.Entry, bool) {
	p := cache[text]
	if p == nil {
		return repoindex.Entry{}, false
	}
	identity := p.identity.split()
	return repoindex.Entry{
		Name: identity.Name, Version: identity.Version, Architecture: identity.Architecture, Source: identity.Source, SourceVersion: identity.SourceVersion,
		File: p.path, SHA256: p.sha256,
	}, true
}

var errHasSignature = errors.New("the entry has a field PGPSIG, so pacman would not check its SHA256SUM; " +
	"write the database with repo-sign, which removes these fields, and serve the .sig files beside the packages")

// addEntry adds the file that e describes to l. It refuses a pacman entry that contains a
// signature.
func (l *Listing) addEntry(e repoindex.Entry) error {
	if e.HasSignature {
		return errHasSignature
	}
	l.fileLists = l.fileLists || e.HasFileList
	architecture := e.Architecture
	if architecture == l.format.AnyArchitecture {
		architecture = archAll
	} else if !l.format.ManyArchitectures {
		l.architectures[architecture] = struct{}{}
	}
	name, filePrefix := l.format.Identify(e.Name, e.Version, e.Architecture)
	p := &listedFile{text: e.Text, path: e.File, sha256: e.SHA256, irregular: e.Irregular, identity: newPackageIdentity(name, architecture, e.Version, e.Source, e.SourceVersion)}
	p.id, p.classKey, p.otherClassKey = keysOf(name, architecture)
	p.relations = attest.SHA256([]byte(e.Relations))
	if !e.SHA512.IsZero() {
		p.sha512 = new(e.SHA512)
	}
	if l.format.SignerReadsPackages {
		p.served = servedFileOf(e)
	}
	p.hasUnusualName = !strings.HasPrefix(p.file(), filePrefix)
	return l.add(e.List, p)
}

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

// place is a combination of one package list, such as main/binary-amd64/Packages, and one
// architecture, where "all" counts as an architecture of its own. Each client reads only
// some of the lists, so a newer version in another place may not reach it. A package
// therefore has a separate [floor], the minimum version that prevents a downgrade, in each
// place.
type place struct{ list, architecture string }

// offers holds the files that an index lists for one package, by place.
type offers map[place][]*listedFile

// places returns the places of o in sorted order, so that refusals are deterministic.
func (o offers) places() []place {
	return slices.SortedFunc(maps.Keys(o), func(a, b place) int {
		return cmp.Or(cmp.Compare(a.list, b.list), cmp.Compare(a.architecture, b.architecture))
	})
}

// directoriesOf returns the directories of the lists that have a matching file.
func (o offers) directoriesOf(matches func(*listedFile) bool) []string {
	var dirs []string
	for at, files := range o {
		if slices.ContainsFunc(files, matches) {
			dirs = append(dirs, path.Dir(at.list))
		}
	}
	return dirs
}

// shareClients reports whether the architectures a and b are equal or one of them is "all",
// so that their packages compete on the same machines. It ignores that an rpm machine
// accepts several architectures; [floors.rankFallbacks] handles that.
func shareClients(a, b string) bool { return a == b || a == archAll || b == archAll }

// offersOf returns the offers of the packages in names, by package name.
func (l *Listing) offersOf(names map[string]bool) map[string]offers {
	all := map[string]offers{}
	for list, entries := range l.lists {
		for _, i := range entries {
			p := l.packages[i]
			name := p.identity.name()
			if !names[name] {
				continue
			}
			if all[name] == nil {
				all[name] = offers{}
			}
			at := place{list, p.identity.architecture()}
			all[name][at] = append(all[name][at], p)
		}
	}
	return all
}

// changedSince returns the names of the packages that have gained or lost a file since
// earlier, list a file differently according to [listedFile.hasSameEntry], or have moved a
// file between lists. The result may also include unchanged packages.
func (l *Listing) changedSince(earlier *Listing) map[string]bool {
	names := map[string]bool{}
	l.addNamesNotIn(earlier, names)
	earlier.addNamesNotIn(l, names)

	// The other packages have the same files, but a file may have moved between lists.
	var moved []*listedFile
	for list := range l.lists {
		moved = append(moved, findDifferences(l.entriesOf(list, names), earlier.entriesOf(list, names))...)
	}
	for list := range earlier.lists {
		if _, stays := l.lists[list]; !stays {
			moved = append(moved, earlier.entriesOf(list, names)...)
		}
	}
	for _, p := range moved {
		names[p.identity.name()] = true
	}
	return names
}

// addNamesNotIn adds to names each package of l that has a file which other lacks, or which
// fails [listedFile.hasSameEntry].
func (l *Listing) addNamesNotIn(other *Listing, names map[string]bool) {
	for p, q := range l.pairs(other) {
		if !p.hasSameEntry(q) {
			names[p.identity.name()] = true
		}
	}
}

// entriesOf returns the files in the named list, without the files of the packages in
// except.
func (l *Listing) entriesOf(list string, except map[string]bool) []*listedFile {
	entries := make([]*listedFile, 0, len(l.lists[list]))
	for _, i := range l.lists[list] {
		if p := l.packages[i]; !except[p.identity.name()] {
			entries = append(entries, p)
		}
	}
	return entries
}

// findDifferences returns the files that are in only one of two lists.
func findDifferences(a, b []*listedFile) []*listedFile {
	// Fast path: most tools keep the order of a list.
	if slices.EqualFunc(a, b, func(p, q *listedFile) bool { return p.sha256 == q.sha256 }) {
		return nil
	}
	return slices.Concat(missingFrom(a, b), missingFrom(b, a))
}

// missingFrom returns the files in others that list lacks, compared by SHA-256.
func missingFrom(list, others []*listedFile) []*listedFile {
	has := make(map[attest.Digest]bool, len(list))
	for _, p := range list {
		has[p.sha256] = true
	}
	return slices.DeleteFunc(slices.Clone(others), func(p *listedFile) bool { return has[p.sha256] })
}
