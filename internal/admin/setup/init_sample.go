package setup

import (
	"context"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/internal/format/debsource"
)

// samplePackage is the source of a small Debian package, to have something to sign. It needs no
// build dependencies.
var samplePackage = debsource.Package{
	Name: "reprosign-sample", Version: "1.0", Maintainer: sampleOwner, Changed: time.Date(2026, time.January, 1, 12, 0, 0, 0, time.UTC), Files: sampleFiles,
}

const sampleOwner = "Example <packages@example.org>"

var sampleFiles = []debsource.File{
	{Name: "reprosign-sample", Mode: 0o755, Text: "#!/bin/sh\necho 'This program was built and signed with reprosign.'\n"},
	{Name: "debian/changelog", Mode: 0o644, Text: "reprosign-sample (1.0) stable; urgency=medium\n\n  * First release.\n\n -- " + sampleOwner + "  Thu, 01 Jan 2026 12:00:00 +0000\n"},
	{Name: "debian/control", Mode: 0o644, Text: `Source: reprosign-sample
Section: misc
Priority: optional
Maintainer: ` + sampleOwner + `
Standards-Version: 4.7.0
Rules-Requires-Root: no

Package: reprosign-sample
Architecture: all
Description: sample to sign with reprosign
 This package contains one small program.
`},
	{Name: "debian/rules", Mode: 0o755, Text: `#!/usr/bin/make -f
# Without debhelper, so that a machine needs as little as possible.
build build-arch build-indep binary-arch:

binary binary-indep:
	install -d -m 755 debian/tmp/DEBIAN
	install -D -m 755 reprosign-sample debian/tmp/usr/bin/reprosign-sample
	dpkg-gencontrol
	dpkg-deb --root-owner-group --build debian/tmp ..

clean:
	rm -rf debian/tmp debian/files

.PHONY: build build-arch build-indep binary-arch binary binary-indep clean
`},
	{Name: "debian/source/format", Mode: 0o644, Text: "3.0 (native)\n"},
}

func (in Installation) sampleDir() string {
	if in.System() {
		return "/var/lib/reprosign-sample"
	}
	return in.Public("sample")
}

// SampleFile returns the path of the sample package's .dsc file.
func (in Installation) SampleFile() string {
	return filepath.Join(in.sampleDir(), samplePackage.DSCName())
}

// sample returns the files of the sample package. It returns none if the first suite
// releases only Git tags.
func (in Installation) sample() []File {
	if in.Git {
		return nil
	}
	return []File{
		{filepath.Join(in.sampleDir(), samplePackage.ArchiveName()), "source of a sample package", public, func(context.Context) ([]byte, error) { return samplePackage.Archive() }},
		{in.SampleFile(), "description of the sample package", public, func(context.Context) ([]byte, error) { return samplePackage.DSC() }},
	}
}
