package pacman_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
)

// newShopPreparing has published sesame from a PKGBUILD whose prepare() runs these commands.
func newShopPreparing(t *testing.T, commands string) *archiveFixture {
	t.Helper()
	pkgbuild := pacmantest.PKGBUILD + "prepare() {\n  " + commands + "\n}\n"
	s := newArchiveFixture(t)
	s.write(t, "PKGBUILD", pkgbuild)
	info := strings.Replace(pacmantest.BuildInfo("gcc-15.1-1-x86_64"), attest.SHA256([]byte(pacmantest.PKGBUILD)).String(), attest.SHA256([]byte(pkgbuild)).String(), 1)
	s.List(s.Pack("sesame", "1:2.0-1", "x86_64", pacmantest.Text(".BUILDINFO", info)))
	return s
}

func TestAPKGBUILDIsPassedOverIfNoSourceHasItsSubmodules(t *testing.T) {
	t.Parallel()
	library := gitsourcetest.New(t, map[string]string{"text": "library"})
	program := gitsourcetest.New(t, map[string]string{"text": "program"})
	program.Submodule("library", library)
	program.Submodule("unused", gitsourcetest.New(t, map[string]string{"text": "unused"}))
	var (
		withSubmodules = "source = program::git+" + program.Serve()
		itsSubmodule   = "source = library::git+" + library.Serve()
		unrelated      = "source = other::git+" + gitsourcetest.New(t, map[string]string{"text": "other"}).Serve()
	)
	const usual = `git submodule init; git config submodule.library.url "$srcdir/library"; git -c protocol.file.allow=always submodule update library`
	for name, c := range map[string]struct {
		commands   string
		sources    []string
		passedOver bool
	}{
		"no further source":          {"git submodule update --init --recursive", []string{withSubmodules}, true},
		"another directory":          {`git -C "${srcdir}/${pkgname}" submodule update --depth=1 --init`, []string{withSubmodules}, true},
		"an unrelated source":        {usual, []string{withSubmodules, unrelated}, true},
		"the submodule is a source":  {usual, []string{withSubmodules, itsSubmodule}, false},
		"submodules are not updated": {"make", []string{withSubmodules}, false},
		"none is initialized":        {"git submodule update", []string{withSubmodules}, false},
		"the repository has none":    {"git submodule update --init", []string{unrelated}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShopPreparing(t, c.commands)
			s.writeSrcInfo(t, c.sources...)
			target := sesame
			target.Unattended = true
			_, err := s.plan(t, target)
			if c.passedOver && !errors.Is(err, archive.ErrUnbuildable) {
				t.Errorf("got %v, want it to be passed over", err)
			}
			if !c.passedOver && err != nil {
				t.Error(err)
			}
		})
	}
}
