package packaging_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
)

const (
	dsc = `Format: 3.0 (quilt)
Source: sesame
Binary: sesame
Architecture: ARCHITECTURE
Version: 1:2.3-1
Checksums-Sha256:
 133f51b81af5af6a13214efcf19b18d7365cd54550de55801883a12582a09c79 159 sesame_2.3.orig.tar.gz
 4dec6647ee4da90aa22fa98f825385b5bb695357ed9902df96da55eb733c9c11 724 sesame_2.3-1.debian.tar.xz
`
	signature = "\n-----BEGIN PGP SIGNATURE-----\n\niQ==\n-----END PGP SIGNATURE-----\n"
)

func digest(t *testing.T, s string) attest.Digest {
	t.Helper()
	d, err := attest.ParseDigest(s)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestADSCNamesItsSourceAndFiles(t *testing.T) {
	t.Parallel()
	want := packaging.SourcePackage{Name: "sesame", Version: "1:2.3-1", Architectures: []string{"any", "all"}, Files: []attest.Source{
		{Name: "sesame_2.3-1.debian.tar.xz", Size: 724, SHA256: digest(t, "4dec6647ee4da90aa22fa98f825385b5bb695357ed9902df96da55eb733c9c11")},
		{Name: "sesame_2.3.orig.tar.gz", Size: 159, SHA256: digest(t, "133f51b81af5af6a13214efcf19b18d7365cd54550de55801883a12582a09c79")},
	}}
	text := strings.Replace(dsc, "ARCHITECTURE", "any all", 1)
	for _, text := range []string{text, "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n" + text + signature} {
		got, err := packaging.ReadDSC([]byte(text))
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
	}
}

func TestWhatIsNoDSCIsNamed(t *testing.T) {
	t.Parallel()
	for text, why := range map[string]string{
		"Source: a\nDistribution: unstable\nChanges: x\n":          "this is a .changes file",
		"Source: a\nBuild-Architecture: amd64\n":                   "this is a .buildinfo file",
		"Source: a\n\nPackage: a\n":                                "more than one paragraph",
		"!<arch>\ndebian-binary":                                   "not a .dsc",
		strings.Replace(dsc, "Source", "Origin", 1):                "no field Source",
		dsc[:strings.Index(dsc, "Checksums")]:                      "no files under Checksums-Sha256",
		strings.Replace(dsc, " 724", " -1", 1):                     `"-1" is not a size`,
		strings.Replace(dsc, "sesame_2.3.orig", "../orig", 1):      "path separator",
		dsc + " 4dec 1\n":                                          "not digest, size and name",
		dsc + "X: " + strings.Repeat("x", packaging.MaxDSC) + "\n": "too many for a .dsc",
	} {
		if _, err := packaging.ReadDSC([]byte(text)); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("got %v, want …%s…", err, why)
		}
	}
}

func TestASourceMustBeTheRequestedOneAndBuildForTheArchitecture(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ architectures, source, version, architecture, what string }{
		{"any", "sesame", "1:2.3-1", "amd64", ""},
		{"any all", "sesame", "1:2.3-1", "all", ""},
		{"all", "sesame", "1:2.3-1", "amd64", ""},
		{"amd64 arm64", "sesame", "1:2.3-1", "aarch64", ""},
		{"linux-any", "sesame", "1:2.3-1", "riscv64", ""},
		{"any-arm", "sesame", "1:2.3-1", "armhf", ""},
		{"hurd-any any-i386", "sesame", "1:2.3-1", "i686", ""},
		{"any", "hello-world", "1:2.3-1", "amd64", "source"},
		{"any", "sesame", "2.3-1", "amd64", "version"},
		{"any", "sesame", "1:2.3-1", "all", "architecture"},
		{"amd64 i386", "sesame", "1:2.3-1", "arm64", "architecture"},
		{"hurd-any", "sesame", "1:2.3-1", "amd64", "architecture"},
		{"any-arm", "sesame", "1:2.3-1", "arm64", "architecture"},
	} {
		s, err := packaging.ReadDSC([]byte(strings.Replace(dsc, "ARCHITECTURE", c.architectures, 1)))
		if err != nil {
			t.Fatal(err)
		}
		err = s.Check("x.dsc", attest.Request{Source: c.source, Version: c.version, Architecture: c.architecture})
		var found *packaging.Contradiction
		if errors.As(err, &found) != (c.what != "") || found != nil && found.What != c.what {
			t.Errorf("%v: got %v", c, err)
		}
	}
}
