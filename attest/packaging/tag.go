package packaging

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// checkBuiltFromTag implements [Description.Check] for a deb, rpm or pacman package that
// was built from a Git tag. Such a request names the architecture of the build machines,
// which may cross-compile, so the package's architecture is not compared with it.
func (d Description) checkBuiltFromTag(fileName string, request attest.Request) error {
	p := pkgname.Package(d)
	expectedName, hasExpectedName := d.expectedFileName(fileName)
	// Besides the distribution's naming scheme, the file name may follow the looser one of
	// tools such as nfpm, as in hello_1.2_linux_amd64.deb. That is accepted only if the
	// package has the same version as its source.
	fitsTagScheme, _ := p.FitsName(fileName)
	switch {
	case !p.IsOfSource(request.Source):
		return &Contradiction{File: fileName, What: "source", Requested: request.Source, Found: d.Source}
	// The source's version may be the requested version itself, another spelling of it, or
	// rpm's spelling with any release number.
	case d.SourceVersion != request.Version && !p.IsOfVersion(request.Version) && !d.isRPMOfTag(request):
		return &Contradiction{File: fileName, What: "version", Requested: request.Version, Found: d.SourceVersion}
	case !hasExpectedName && (!fitsTagScheme || d.Version != d.SourceVersion):
		return &Contradiction{File: fileName, What: "file name", Requested: fileName, Found: expectedName}
	}
	return nil
}
