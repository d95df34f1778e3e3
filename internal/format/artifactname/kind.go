package artifactname

import (
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// Kind returns the kind of the file called name in a release for the request q. It agrees
// with [packaging.KindOf], except for the pacman packages and Python source distributions
// (sdists) built from a Git tag. The packaging tool nfpm and most Python build back-ends
// write the metadata at the end of the archive, where KindOf does not look. A pacman
// package is then recognized by its name; [packaging.Read] rejects the file if it is not
// really such a package.
func Kind(q attest.Request, name string, r io.ReaderAt, size int64) string {
	kind := packaging.KindOf(r, size)
	if kind != packaging.File || !pkgname.FollowsTag(q.Recipe) {
		return kind
	}
	if strings.HasSuffix(name, "."+packaging.Pacman) {
		return packaging.Pacman
	}
	if strings.HasSuffix(name, ".tar.gz") && isNamedSdist(name, r, size) {
		return packaging.Sdist
	}
	return kind
}

// isNamedSdist reports whether the archive is a Python sdist whose file name matches the
// metadata in its top-level PKG-INFO.
func isNamedSdist(name string, r io.ReaderAt, size int64) bool {
	d, err := packaging.Read(r, size, packaging.Sdist)
	if err != nil {
		return false
	}
	return d.Check(name, attest.Request{Source: d.Source, Version: d.SourceVersion}) == nil
}
