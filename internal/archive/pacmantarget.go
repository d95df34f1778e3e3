package archive

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/failure"
)

const pkgbuildName = "PKGBUILD"

func hasPKGBUILD(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, pkgbuildName))
	return err == nil
}

// completeForPacman leaves the machine open: the packages say how they were built.
func completeForPacman(t *Target, arg string) error {
	if t.Build != (Build{}) {
		return failure.Usagef("--build and --build-options are for Debian packages, not for %s", arg)
	}
	if !isPackageURL(arg) {
		t.Directory = arg
	}
	return nil
}

// checkPackagingURL checks that the PKGBUILD of any package can be downloaded.
func checkPackagingURL(c Config) error {
	const remedy = "give --packaging URL, with {base} and {tag} for the name and version of a PKGBUILD"
	switch {
	case c.Packaging == "":
		return failure.Usagef("archives for pacman: the location of PKGBUILDs is %w; %s", errNotSet, remedy)
	case !strings.Contains(c.Packaging, "{base}"):
		return failure.Usagef("archives for pacman: %s", remedy)
	}
	return nil
}
