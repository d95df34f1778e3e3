package coverage

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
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
