package signindex

import (
	"context"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
)

// findNewPackages returns the packages that must be uploaded with the index, because the
// signer compares each new entry of an rpm index with its package file. An entry is new if
// the last signed index lacks it. If the repository is on another host, findNewPackages
// downloads the new packages that are only there. For other formats than rpm, it returns
// nil.
func (q *Request) findNewPackages(ctx context.Context) ([]publisher.File, error) {
	if !q.index.Format.SignerReadsPackages {
		return nil, nil
	}
	suite, rules, err := q.Policy.AdmitIndex(q.Name, q.IndexName.Suite, q.IndexName.Index)
	if err != nil {
		return nil, publisher.Refusedf("%v is refused: %w", q.IndexName, err)
	}
	signed, err := q.Cache.LastSigned(ctx, q.Client, Target{suite, rules})
	if err != nil {
		return nil, err
	}
	// e.Text is a hash of the entry's text, so an entry that has changed in any way is new.
	isSigned := make(map[repoindex.TextID]bool, len(signed.Packages))
	for _, e := range signed.Packages {
		isSigned[e.Text] = true
	}
	entries, err := q.index.Entries()
	if err != nil {
		return nil, publisher.Refusedf("%v is refused: %w", q.IndexName, err)
	}
	var packages []publisher.File
	var paths []string
	for _, e := range entries {
		if !isSigned[e.Text] {
			// e.Served is the digest of the file as published, with its embedded signature.
			packages = append(packages, publisher.File{RepositoryFile: bus.RepositoryFile{SHA256: e.Served, Size: e.Size}, Path: q.index.PathOf(e.File)})
			paths = append(paths, e.File)
		}
	}
	if len(packages)+len(q.index.files) > bus.MaxRepositoryFiles {
		err := publisher.Refusedf("%v is refused: it has %d packages that the last signed index lacks, and the signer cannot read so many at once", q.IndexName, len(packages))
		return nil, failure.Advise(err, "pass the packages to reprosign publish for a new directory, which adds them in several rounds")
	}
	if q.Origin == nil {
		return packages, nil
	}
	// Download the new packages that are only on the repository's host. A package can be
	// there and yet be new: an earlier run had an index without the package signed, but
	// never uploaded that index, and this run continues the older index on the host.
	return packages, q.Origin.Site.Fetch(ctx, paths)
}

// Cache keeps the last download of a signed rpm index, which a publication needs several
// times. The zero value is empty.
type Cache struct {
	Last *Signed // nil before the first download
}

// LastSigned returns the last signed version of the rpm index t. If none was signed, it
// returns an index without packages.
//
// The index is not verified. A wrong response can only cause the signer to lack a package.
// To choose a file by its entry, call [VerifySigned] first.
func (cache *Cache) LastSigned(ctx context.Context, c *publisher.Client, t Target) (*Signed, error) {
	last, err := LastStatus(ctx, c, t.Name())
	if err != nil {
		return nil, err
	}
	if last == nil {
		return &Signed{name: t.Name()}, nil
	}
	if cache.Last == nil || cache.Last.Request != last.Request {
		cache.Last, err = DownloadSigned(ctx, c, t, last.Request)
	}
	return cache.Last, err
}
