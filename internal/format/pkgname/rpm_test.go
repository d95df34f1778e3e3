package pkgname_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/pkgname"
)

var (
	built       = strings.Repeat("a", 64)
	certificate = strings.Repeat("B", 40)
	header      = strings.Repeat("c", 64)
	folder      = "Packages/" + built + "/" + header + "-" + certificate + "/"
)

func TestAPathNamesTheHeaderAndPerhapsACertificate(t *testing.T) {
	t.Parallel()
	own, err := pkgname.ParseRPMPath(folder + "hello-1.0^git1-1.x86_64.rpm")
	if err != nil || own.Certificate != certificate {
		t.Errorf("got %+v, %v", own, err)
	}
	other, err := pkgname.ParseRPMPath("Packages/" + built + "/" + header + "/hello.rpm")
	if err != nil || other.Header.String() != header {
		t.Errorf("got %+v, %v", other, err)
	}
}

func TestAPathThatAClientCouldReadInAnotherWayIsRefused(t *testing.T) {
	t.Parallel()
	for _, path := range []string{
		"hello.rpm", "/" + folder + "hello.rpm", "../" + folder + "hello.rpm", "https://example.org/" + folder + "hello.rpm",
		folder + "../hello.rpm", folder + ".rpm", folder + "a%2fb.rpm", folder + "a?b.rpm", folder + "a#b.rpm", folder + "a&amp;b.rpm",
		folder + "hello.deb", folder + "hello.rpm\n", folder + strings.Repeat("a", 240) + ".rpm",
		"Packages/" + built + "/../hello.rpm", "Packages/" + built + "/" + header + "-/hello.rpm", strings.Replace(folder, "B", "b", 1) + "hello.rpm",
	} {
		if _, err := pkgname.ParseRPMPath(path); err == nil {
			t.Errorf("%q is accepted", path)
		}
	}
}

func TestAFileNameHasOnlyPlainCharacters(t *testing.T) {
	t.Parallel()
	plain := regexp.MustCompile(`^[A-Za-z0-9@_+][A-Za-z0-9@_+.:~^-]*\.rpm$`)
	for b := range 256 {
		for _, form := range []string{"?", "?.rpm", "?a.rpm", "a?.rpm", "a?a.rpm", "a?rpm", "a.rpm?"} {
			name := strings.Replace(form, "?", string([]byte{byte(b)}), 1)
			if got := pkgname.IsRPMFileName(name); got != plain.MatchString(name) {
				t.Errorf("IsFileName(%q) = %v", name, got)
			}
		}
	}
}

func FuzzAPathHasOneSpellingAndStaysInTheRepository(f *testing.F) {
	f.Add(folder + "hello.rpm")
	f.Add("Packages/" + built + "/" + header + "/hello.rpm")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := pkgname.ParseRPMPath(text)
		if err != nil {
			return
		}
		if p.String() != text {
			t.Errorf("%q is read as %q", text, p)
		}
		if !filepath.IsLocal(text) {
			t.Errorf("%q leaves the repository", text)
		}
	})
}
