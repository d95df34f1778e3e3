//go:build e2e

package roots_test

import (
	"archive/tar"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/rebuilder/roots"
)

// cachyOSPacman imitates the pacman of CachyOS, which skips scripts if it cannot take the network from them.
var cachyOSPacman = pacmantest.File{
	Header: tar.Header{Name: "usr/local/bin/pacman", Mode: 0o755},
	Content: `#!/bin/bash
if [[ $1 == --config && $(<"$2") != *DisableSandboxNetwork* ]] && ! unshare --net true; then
	set -- "$@" --noscriptlet
fi
exec /usr/bin/pacman "$@"
`,
}

func TestE2EPacmansPackagesAreInstalledByTheirOwnPacman(t *testing.T) {
	t.Parallel()
	repository := pacmantest.New(t, t.TempDir())
	installed := repository.System("bash", "coreutils", "dash", "findutils", "pacman-package-manager", "util-linux")
	for _, p := range installed {
		repository.Depends = append(repository.Depends, p.Name+">="+p.Version)
	}
	repository.List(repository.Pack("base-devel", "1-1", "any", cachyOSPacman), repository.Pack("library", "1-1", "any"))
	for _, name := range []string{"base-devel", "library"} { // the second is in no base
		installed = append(installed, packaging.InstalledPackage{Name: name, Version: "1-1", Architecture: "any"})
	}
	a := servePacman(t, repository, installed)
	box, list := newSandbox(t), a.list
	t.Run("unless they are too large", func(t *testing.T) {
		wantTooLarge(t, refusal(t, a, roots.Config{Dir: sandboxtest.Dir(t), Sandbox: box, RootBytes: 1000}), list.Packages[0].String()+": with this package")
	})
	t.Run("and none is kept if one is gone", func(t *testing.T) {
		gone := &testArchive{rules: a.rules, list: list}
		gone.list.Packages = slices.Clone(list.Packages)
		gone.list.Packages[len(list.Packages)-1].Path = "gone"
		gone.encode(t)
		config := roots.Config{Dir: sandboxtest.Dir(t), Sandbox: box}
		if err, left := refusal(t, gone, config), namesIn(t, config.Dir, "packages"); !errors.Is(err, roots.ErrFetch) || left != nil {
			t.Errorf("got %v, left behind: %q", err, left)
		}
	})
	dir := sandboxtest.Dir(t)
	store := openStore(t, roots.Config{Dir: dir, Sandbox: box})
	said := build(t, box, store, a, "cat /etc/installed-by-script; stat -c '%U %a' /usr/bin /usr/bin/bash; pacman -Q")
	const want = "filesystem\nroot 755\nroot 755\n"
	if packages, ok := strings.CutPrefix(said, want); !ok || strings.Count(packages, "\n") != len(installed) {
		t.Errorf("got\n%s\nwant %q and %d packages", said, want, len(installed))
	}
	if got := namesIn(t, dir, "roots"); len(got) != 4 {
		t.Errorf("kept %q, want the root directory and its base, with their marks", got)
	}
	// No pacman package lists the top directory, and an agent that is not root does not own it.
	if info, err := os.Stat(filepath.Join(dir, "roots", attest.SHA256(a.data).String())); err != nil {
		t.Error(err)
	} else if info.Mode().Perm() != 0o755 {
		t.Errorf("the root directory has mode %v", info.Mode())
	}
}
