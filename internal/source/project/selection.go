package project

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"

	"github.com/reprosign/reprosign/internal/pure/savedtext"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// Selector returns what tells package gitsource which submodules, histories and inputs the project
// in a subdirectory requires. That is empty for the top of the tree. Zero rules are the newest.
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

// SelectorOf is [Selector] for the text of a build file that is not committed.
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
