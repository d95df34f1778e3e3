package outputname

import (
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/pure/tagpackage"
)

// Kind returns the kind that a file has in the release of a request. It agrees with
// [packaging.KindOf], except for the pacman packages and sdists of a Git tag: nfpm and most of
// Python's back-ends write the description last, where KindOf does not look. [packaging.Read]
// refuses a file that has only the name of a pacman package.
func Kind(q attest.Request, name string, r io.ReaderAt, size int64) string {
	kind := packaging.KindOf(r, size)
	if kind != packaging.File || !tagpackage.Applies(q.Recipe) {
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

// isNamedSdist reports whether an archive has a PKG-INFO at its top, and is named after it.
func isNamedSdist(name string, r io.ReaderAt, size int64) bool {
	d, err := packaging.Read(r, size, packaging.Sdist)
	if err != nil {
		return false
	}
	return d.Check(name, attest.Request{Source: d.Source, Version: d.SourceVersion}) == nil
}
