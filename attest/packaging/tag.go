package packaging

import (
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/pure/tagpackage"
)

// KindIn returns the kind that a file has in the release of a request. It is that of [KindOf], but for
// the pacman packages and sdists of a Git tag: nfpm and most of Python's back-ends write the description
// last, where KindOf does not look. [Read] refuses a file that has only the name of a pacman package.
func KindIn(request attest.Request, fileName string, r io.ReaderAt, size int64) string {
	kind := KindOf(r, size)
	switch {
	case kind != File || !tagpackage.Applies(request.Recipe):
	case strings.HasSuffix(fileName, "."+Pacman):
		return Pacman
	case strings.HasSuffix(fileName, ".tar.gz") && isNamedSdist(fileName, r, size):
		return Sdist
	}
	return kind
}

// isNamedSdist reports whether an archive has a PKG-INFO at its top, and is named after it.
func isNamedSdist(fileName string, r io.ReaderAt, size int64) bool {
	d, err := readSdist(r, size)
	_, named := d.sdistNamed(fileName)
	return err == nil && named
}

// checkOfTag is [Description.Check] for a deb, rpm or pacman package of a Git tag. The request's
// architecture is that of the machines that build, so the package may be for any.
func (d Description) checkOfTag(fileName string, request attest.Request) error {
	p := tagpackage.Package(d)
	own, isOwn := d.named(fileName)
	fits, _ := p.FitsName(fileName)
	switch {
	case !p.IsOfSource(request.Source):
		return &Contradiction{File: fileName, What: "source", Requested: request.Source, Found: d.Source}
	case d.SourceVersion != request.Version && !p.IsOfVersion(request.Version) && !d.isRPMOfTag(request):
		return &Contradiction{File: fileName, What: "version", Requested: request.Version, Found: d.SourceVersion}
	case !isOwn && (!fits || d.Version != d.SourceVersion):
		return &Contradiction{File: fileName, What: "file name", Requested: fileName, Found: own}
	}
	return nil
}
