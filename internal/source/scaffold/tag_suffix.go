package scaffold

import (
	"regexp"
	"slices"

	"github.com/reprosign/reprosign/internal/source/project"
)

// versionFiles are the files in which projects usually state their version.
var versionFiles = []string{
	"configure.ac", "configure.in", "version.m4", "VERSION", "meson.build", "CMakeLists.txt",
	"Cargo.toml", "package.json", "pyproject.toml", "setup.cfg", "setup.py",
}

var versionWord = regexp.MustCompile(`[\w.+~-]+`)

// dropTagSuffix adds the setting tag_suffix to the draft of a build file, so that the tag
// 1.0-RELEASE is released as 1.0. It does so if versionFiles mention 1.0 but not
// 1.0-RELEASE. A project that takes its version from the tag keeps the suffix.
func (d *draft) dropTagSuffix(t *tree) {
	short, suffix := project.SplitTagSuffix(t.Version)
	if suffix == "" {
		return
	}
	stated := versionWord.FindAllString(t.code(versionFiles...), -1)
	if slices.Contains(stated, short) && !slices.Contains(stated, t.Version) {
		d.more = append(d.more, "tag_suffix: "+suffix)
	}
}
