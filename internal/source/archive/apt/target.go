package apt

import (
	"cmp"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/purl"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// IsBuildInfo reports whether a path names a .buildinfo.
func IsBuildInfo(path string) bool { return strings.EqualFold(filepath.Ext(path), ".buildinfo") }

// CompleteTarget chooses the machine and the packages to build by the architecture of a package
// URL, or by a .buildinfo.
func CompleteTarget(t *archive.Target, arg string) error {
	if !purl.Is(arg) {
		return completeFromBuildInfo(t, arg)
	}
	switch arch := packaging.Architecture(t.Architecture); arch {
	case "", purl.ArchSource:
	case packaging.Independent:
		t.Build.Packages = archive.Independent
	default:
		if t.Machine = cmp.Or(t.Machine, arch); packaging.Architecture(t.Machine) != arch {
			return failure.Usagef("--arch is %s, but %s names a package for %s", t.Machine, arg, t.Architecture)
		}
		t.Build.Packages = archive.Dependent
	}
	t.Machine = cmp.Or(t.Machine, packaging.Architecture(runtime.GOARCH))
	return nil
}

func completeFromBuildInfo(t *archive.Target, path string) error {
	data, err := userfile.ReadFile(path, MaxBuildInfo)
	if err != nil {
		return err
	}
	info, err := ReadBuildInfo(data)
	if err != nil {
		return failure.Usagef("%s: %w", path, err)
	}
	if t.Build.Packages != "" {
		return failure.Usagef("--build is for a .dsc or a package URL; %s already says what was built", path)
	}
	t.BuildInfo = data
	t.Machine = cmp.Or(t.Machine, info.Architecture)
	return nil
}
