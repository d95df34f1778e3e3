package formats_test

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch/fetchtest"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
)

// testMirrors plans a target and downloads its published files, with each fault on each of some
// files of the archive in dir.
func testMirrors(t *testing.T, c archive.Config, dir string, target archive.Target, files ...string) {
	t.Helper()
	for _, name := range files {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fetchtest.Run(t, os.DirFS(dir), name, func(t *testing.T, client *http.Client, mirrors []string) error {
				t.Helper()
				own := c
				own.Archives = append(own.Archives[:0:0], c.Archives[0])
				own.Archives[0].URLs, own.HTTP, own.Cache = mirrors, client, t.TempDir()
				catalog, err := formats.Open(t.Context(), own.Archives[0].Format, own)
				if err != nil {
					return err
				}
				plans, err := catalog.Plan(t.Context(), target)
				if err == nil {
					_, err = plans[0].Download(t.Context(), t.TempDir())
				}
				return err
			})
		})
	}
}

func TestAptHandlesFaultsOfMirrors(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	a.ByHash = false
	a.AddSource(t, apttest.Source{Name: "g++", Version: "1"})
	a.Add(t, apttest.Package{Name: "g++", Version: "1"})
	a.Publish(t, time.Now())
	testMirrors(t, apttest.Config("", a), a.Dir, archive.Target{Name: "g++"},
		"dists/trixie/InRelease", "dists/trixie/main/binary-amd64/Packages.gz", "pool/main/g++_1_amd64.deb")
}

func TestPacmanHandlesFaultsOfMirrors(t *testing.T) {
	t.Parallel()
	s, c := pacmantest.Sesame(t)
	info := strings.Replace(pacmantest.BuildInfo("g++-1-1-x86_64"), "buildtool = devtools", "buildtool = makepkg", 1)
	s.List(s.Pack("g++", "1-1", "x86_64"), s.Pack("sesame", "1:2.0-1", "x86_64", pacmantest.Text(".BUILDINFO", info)))
	testMirrors(t, c, s.Dir, archive.Target{Format: policy.IndexPacman, Name: "sesame"}, "core.db", "sesame-1:2.0-1-x86_64.pkg.tar.zst")
}
