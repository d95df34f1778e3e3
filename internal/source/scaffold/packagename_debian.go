package scaffold

import (
	"context"
	"strings"

	"github.com/reprosign/reprosign/internal/source/archive/apt"
)

// warnOfDebiansPackage adds a warning to the draft of a build file if the Debian archives
// that the build uses have a package with the given name. apt takes the highest version
// from any repository, so customers could get Debian's package instead of the project's
// without noticing.
func (d *draft) warnOfDebiansPackage(ctx context.Context, name string, o Options) {
	config, err := o.Archives()
	if err != nil {
		return // Without archives, there is nothing to check.
	}
	version, err := apt.PackageVersion(ctx, config, name)
	if err != nil {
		d.notef("cannot check whether Debian has a package named %s too: %v", name, err)
		return
	}
	if version == "" {
		return
	}
	unless := " unless your version is higher"
	if strings.Contains(version, ":") {
		unless = "" // An epoch sorts above the version of every tag.
	}
	d.warnf("Debian has the package %s %s, and apt gives it to your customers instead of yours%s; "+
		"to avoid that, rename your package before its first release (docs/reference/templates.md#debs-and-rpms)", name, version, unless)
}
