package setup

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/md5" //nolint:gosec // G501: dpkg-source wants it beside the SHA-256
	"fmt"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// The sample is the source of a small Debian package, to have something to sign. It needs no
// build dependencies.
const (
	sampleName    = "reprosign-sample"
	sampleVersion = "1.0"
	sampleTar     = sampleName + "_" + sampleVersion + ".tar.gz"
	sampleDSC     = sampleName + "_" + sampleVersion + ".dsc"
	sampleOwner   = "Example <packages@example.org>"
)

// sampleTime is when the sample was last changed. Its packages contain it.
var sampleTime = time.Date(2026, time.January, 1, 12, 0, 0, 0, time.UTC)

// sampleFiles are the files of the source, in their order in the archive.
var sampleFiles = []struct {
	name string
	mode int64
	text string
}{
	{"reprosign-sample", 0o755, "#!/bin/sh\necho 'This program was built and signed with reprosign.'\n"},
	{"debian/changelog", 0o644, "reprosign-sample (1.0) stable; urgency=medium\n\n  * First release.\n\n -- " + sampleOwner + "  Thu, 01 Jan 2026 12:00:00 +0000\n"},
	{"debian/control", 0o644, `Source: reprosign-sample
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
	{"debian/rules", 0o755, `#!/usr/bin/make -f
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
	{"debian/source/format", 0o644, "3.0 (native)\n"},
}

func (in Installation) sampleDir() string {
	if in.System() {
		return "/var/lib/reprosign-sample"
	}
	return in.Public("sample")
}

// SampleFile returns the file that describes the sample.
func (in Installation) SampleFile() string { return filepath.Join(in.sampleDir(), sampleDSC) }

// sample returns the files of the sample.
func (in Installation) sample() []File {
	return []File{
		{filepath.Join(in.sampleDir(), sampleTar), "source of a sample package", public, func(context.Context) ([]byte, error) { return packSample() }},
		{in.SampleFile(), "description of the sample package", public, func(context.Context) ([]byte, error) { return describeSample() }},
	}
}

func packSample() ([]byte, error) {
	var out bytes.Buffer
	zipped := gzip.NewWriter(&out)
	archive := tar.NewWriter(zipped)
	for _, f := range sampleFiles {
		header := &tar.Header{
			Name: sampleName + "-" + sampleVersion + "/" + f.name, Mode: f.mode, Size: int64(len(f.text)), ModTime: sampleTime, Format: tar.FormatUSTAR,
		}
		if err := archive.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := archive.Write([]byte(f.text)); err != nil {
			return nil, err
		}
	}
	if err := archive.Close(); err != nil {
		return nil, err
	}
	err := zipped.Close()
	return out.Bytes(), err
}

// describeSample writes the .dsc. It is not signed: the request for the release is.
func describeSample() ([]byte, error) {
	data, err := packSample()
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, `Format: 3.0 (native)
Source: %[1]s
Binary: %[1]s
Architecture: all
Version: %[2]s
Maintainer: %[3]s
Standards-Version: 4.7.0
Package-List:
 %[1]s deb misc optional arch=all
Checksums-Sha256:
 %[4]v %[5]d %[6]s
Files:
 %[7]x %[5]d %[6]s
`, sampleName, sampleVersion, sampleOwner, attest.SHA256(data), len(data), sampleTar, md5.Sum(data)), nil //nolint:gosec // G401: the same
}
