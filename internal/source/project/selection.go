package project

import (
	"fmt"
	"io/fs"
	"path"

	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// Selector returns the [gitsource.Selector] that reads from the project's build file which
// submodules, Git history and inputs the build requires. subdirectory is the project's
// path, or empty for the top of the tree.
func Selector(subdirectory string) gitsource.Selector {
	return func(top fs.FS) (gitsource.Selection, error) {
		data, _, err := readFile(top, path.Join(subdirectory, FileName), MaxFile)
		if err != nil {
			return gitsource.Selection{}, err
		}
		return SelectorOf(data, subdirectory)(top)
	}
}

// SelectorOf is like [Selector], but uses the text buildFile instead of the committed build
// file.
func SelectorOf(buildFile []byte, subdirectory string) gitsource.Selector {
	return func(fs.FS) (gitsource.Selection, error) {
		f, err := parseBuildFile(buildFile)
		if err != nil {
			return gitsource.Selection{}, fmt.Errorf("%s: %w", path.Join(subdirectory, FileName), savedtext.Explain(err, buildFile))
		}
		s := gitsource.Selection{History: !isOff(f.history), Full: f.fullHistory}
		for _, skipped := range f.skipSubmodules {
			s.SkipSubmodules = append(s.SkipSubmodules, path.Join(subdirectory, skipped))
		}
		for _, in := range f.inputs {
			s.Inputs = append(s.Inputs, in.SHA256)
		}
		return s, nil
	}
}

func checkRelative(s string) error {
	if path.IsAbs(s) {
		return fmt.Errorf("%.100q is absolute; expected a path from the directory of this file", s)
	}
	return nil
}
