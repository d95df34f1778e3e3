package project

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"

	"github.com/reprosign/reprosign/internal/pure/savedtext"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// Selector returns the [gitsource.Selector] that reads from the build file which
// submodules, histories and inputs a project requires. subdirectory is the project's path,
// or empty for the top of the tree. If rules is zero, the newest rules apply.
func Selector(rules Rules, subdirectory string) gitsource.Selector {
	if rules == Rules1 {
		return nil
	}
	return func(top fs.FS) (gitsource.Selection, error) {
		data, _, err := readFile(top, path.Join(subdirectory, FileName), MaxFile)
		if err != nil {
			return gitsource.Selection{}, err
		}
		return SelectorOf(data, rules, subdirectory)(top)
	}
}

// SelectorOf is like [Selector], but uses the text buildFile instead of the committed build
// file.
func SelectorOf(buildFile []byte, rules Rules, subdirectory string) gitsource.Selector {
	if rules == Rules1 {
		return nil
	}
	rules = cmp.Or(rules, NewestRules)
	return func(fs.FS) (gitsource.Selection, error) {
		f, err := parseBuildFile(buildFile, rules)
		if err != nil {
			return gitsource.Selection{}, fmt.Errorf("%s: %w", path.Join(subdirectory, FileName), savedtext.ExplainSpaces(err, savedtext.Normalize(buildFile)))
		}
		s := gitsource.Selection{History: !isOff(f.history), Full: f.fullHistory}
		for _, skipped := range f.skipSubmodules {
			s.SkipSubmodules = append(s.SkipSubmodules, path.Join(subdirectory, skipped))
		}
		if rules >= Rules4 {
			s.LFS = gitsource.ReplaceLFS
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
