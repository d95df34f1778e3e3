package formats_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// wantResolved resolves package URLs. Each gives "NAME VERSION", or a usage error that ends in the text.
func wantResolved(t *testing.T, c archive.Config, urls map[string]string) {
	t.Helper()
	catalog := testkit.Must(formats.Open(t.Context(), c.Archives[0].Format, c))
	for url, want := range urls {
		target, err := archive.ParsePackageURL(url)
		if err != nil {
			t.Fatal(err)
		}
		target, err = catalog.Resolve(target)
		if err == nil && target.Name+" "+target.Version != want || err != nil && (failure.StatusOf(err) != failure.Usage || !strings.HasSuffix(err.Error(), want)) {
			t.Errorf("%s: got %s %s, %v; want %s", url, target.Name, target.Version, err, want)
		}
	}
}

func TestEveryPartOfADebianPackageURLCounts(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	a.Fields = "Origin: Debian\nVersion: 13.1\n"
	a.AddSource(t, apttest.Source{Name: "foo", Version: "1.0-1"})
	a.Add(t, apttest.Package{Name: "libfoo", Version: "1.0-1", Source: "foo"})
	a.AddSource(t, apttest.Source{Name: "libfoo", Version: "2.0-1"})
	a.Add(t, apttest.Package{Name: "libfoo2", Version: "2.0-1", Source: "libfoo"})
	a.Publish(t, time.Now())
	wantResolved(t, apttest.Config(t.TempDir(), a), map[string]string{
		"pkg:deb/Debian/FOO@1.0-1?distro=debian-13":   "foo 1.0-1",
		"pkg:deb/debian/libfoo?arch=amd64":            "foo 1.0-1",
		"pkg:deb/debian/foo@0.9-1":                    "foo 0.9-1", // a snapshot may have it
		"pkg:deb/ubuntu/foo@1.0-1":                    "not ubuntu; its package is pkg:deb/debian/foo@1.0-1",
		"pkg:deb/ubuntu/foo@0.9-1":                    "not ubuntu; its package is pkg:deb/debian/foo@0.9-1",
		"pkg:deb/debian/foo?distro=bookworm":          "is trixie, not distro=bookworm",
		"pkg:deb/debian/libfoo2?arch=source":          "the source of this package is pkg:deb/debian/libfoo@2.0-1?arch=source",
		"pkg:deb/debian/foo?repository_url=x.example": "not an address of archive trixie (" + a.Policy.URLs[0] + ")",
	})
}

func TestEveryPartOfAnArchPackageURLCounts(t *testing.T) {
	t.Parallel()
	_, c := pacmantest.Sesame(t)
	wantResolved(t, c, map[string]string{
		"pkg:alpm/arch/sesame@1:2.0-1?arch=x86_64": "sesame 1:2.0-1",
		"pkg:alpm/arch/sesame?arch=aarch64":        "for x86_64, not for aarch64",
		"pkg:alpm/arch/sesame?upstream=other":      "the source of this package is sesame",
		"pkg:alpm/manjaro/sesame":                  "is manjaro: not its index, its name or its address",
	})
}
