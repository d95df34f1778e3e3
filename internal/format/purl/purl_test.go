package purl_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/purl"
)

var spellings = map[string]string{
	"pkg:deb/debian/hello":                                  "pkg:deb/debian/hello",
	"PKG://DEB/Debian/Hello/@2.10-3?ARCH=amd64&distro=":     "pkg:deb/debian/hello@2.10-3?arch=amd64",
	"pkg:///deb//debian/hello/#":                            "pkg:deb/debian/hello",
	"pkg:deb/debian/g++@4:14.2.0-1+b1":                      "pkg:deb/debian/g%2B%2B@4:14.2.0-1%2Bb1",
	"pkg:deb/debian/g%2b%2b@4%3A14.2.0%7ERC1-1":             "pkg:deb/debian/g%2B%2B@4:14.2.0~RC1-1",
	"pkg:deb/debian/zlib1g@1.2-1?epoch=1&distro=debian-12":  "pkg:deb/debian/zlib1g@1:1.2-1?distro=debian-12",
	"pkg:deb/debian/libc6?upstream=glibc%402.36&arch=i386":  "pkg:deb/debian/libc6?arch=i386&upstream=glibc",
	"pkg:alpm/arch/x?repository_url=https://example.org/a+": "pkg:alpm/arch/x?repository_url=https:%2F%2Fexample.org%2Fa%2B",
}

func TestEverySpellingHasOneCanonicalForm(t *testing.T) {
	t.Parallel()
	for s, want := range spellings {
		if u, err := purl.Parse(s); err != nil || u.String() != want || !purl.Is(s) {
			t.Errorf("%s: got %v, %v; want %s", s, u, err, want)
		}
	}
}

func TestWhatCannotBeHonouredIsRefused(t *testing.T) {
	t.Parallel()
	for s, why := range map[string]string{
		"pkg:deb/hello@1":                            "as in pkg:deb/debian/hello@1",
		"pkg:deb/debian/main/hello":                  "one vendor",
		"pkg:deb/debian/hello@%zz":                   "invalid URL escape",
		"pkg:deb/debian/hello@1#usr/bin/hello":       "subpath",
		"pkg:deb/debian/hello?checksum=sha1:ad95":    "qualifier checksum",
		"pkg:deb/debian/hello?arch=amd64&arch=arm64": "duplicate",
		"pkg:deb/debian/hello@2:1?epoch=1":           `has epoch "2"`,
		"pkg:deb/debian/hello?epoch=1":               "requires a version",
		"pkg:deb/debian/hello%00":                    "not printable",
		"pkg:deb/debian/hello@%ff":                   "not printable",
		"pkg:deb/debian/hello@":                      "after @ is empty",
		"pkg:deb/debian/hello@?arch=all":             "after @ is empty",
		"pkg:deb/debian/hello=2.10-3":                "follows @",
		"pkg:rpm/fedora/hello":                       `type "rpm"`,
		"pkg:deb/a/" + strings.Repeat("a", 1024):     "at most 1024",
	} {
		if _, err := purl.Parse(s); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: got %v, want …%s…", s, err, why)
		}
	}
}

func TestVendorDistroAndRepositoryAreComparedWithTheArchive(t *testing.T) {
	t.Parallel()
	named := func(name, release string) policy.Archive {
		return policy.Archive{Name: name, Release: release, URLs: []string{"https://example.org/mirror"}}
	}
	debian := purl.Archive{Archive: named("updates", "bookworm-security"), Origin: "Debian", Suite: "oldstable-security", Codename: "bookworm-security", Version: "12"}
	ubuntu := purl.Archive{Archive: named("main", "noble"), Origin: "Ubuntu", Codename: "noble", Version: "24.04"}
	own := purl.Archive{Archive: named("main", "one"), Origin: "The Acme Company", Codename: "one"}
	unread := purl.Archive{Archive: named("main", "bookworm")}
	const fits, doubtful, refused = "fits", "doubtful", "refused"
	for _, c := range []struct {
		url     string
		archive purl.Archive
		want    string
	}{
		{"deb/debian/x?distro=bookworm", debian, fits},
		{"deb/debian/x?distro=debian-12.5", debian, fits},
		{"deb/debian/x?distro=oldstable", debian, fits},
		{"deb/debian/x?distro=trixie", debian, refused},
		{"deb/debian/x?distro=debian-13", debian, refused},
		{"deb/debian/x?repository_url=example.org/mirror/", debian, fits},
		{"deb/debian/x?repository_url=https://example.org/mir", debian, refused},
		{"deb/ubuntu/x", debian, refused},
		{"deb/acme/x", debian, refused},
		{"deb/debian/x", ubuntu, refused},
		{"deb/ubuntu/x?distro=ubuntu-24.04", ubuntu, fits},
		{"deb/ubuntu/x?distro=ubuntu-24.10", ubuntu, refused},
		{"deb/acme/x", own, fits},
		{"deb/debian/x", own, doubtful},
		{"deb/ubuntu/x", own, refused},
		{"deb/debian/x", unread, fits},
		{"deb/acme/x", unread, doubtful},
		{"deb/ubuntu/x", unread, refused},
		{"deb/debian/x?distro=debian-12", unread, doubtful},
		{"deb/debian/x?distro=stable", unread, doubtful},
		{"deb/debian/x?distro=trixie", unread, refused},
		{"alpm/arch/x?distro=arch-rolling", purl.Archive{Archive: named("core", "core")}, fits},
		{"alpm/manjaro/x", purl.Archive{Archive: named("core", "core")}, refused},
		{"alpm/manjaro/x", purl.Archive{Archive: named("manjaro-core", "core")}, fits},
	} {
		u, err := purl.Parse("pkg:" + c.url)
		if err != nil {
			t.Fatal(err)
		}
		got := fits
		doubt, err := u.Check(c.archive)
		if err != nil {
			got = refused
		} else if doubt != "" {
			got = doubtful
		}
		if got != c.want {
			t.Errorf("%s in %+v: %s (%s, %v), want %s", c.url, c.archive, got, doubt, err, c.want)
		}
	}
}

func FuzzTheCanonicalFormIsReadBack(f *testing.F) {
	for s := range spellings {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		u, err := purl.Parse(s)
		if err != nil {
			return
		}
		if again, err := purl.Parse(u.String()); err != nil || again != u {
			t.Errorf("%q is %+v, but %v is %+v, %v", s, u, u, again, err)
		}
	})
}
