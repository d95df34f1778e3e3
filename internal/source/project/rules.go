package project

import (
	"fmt"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// Rules is a version of the built-in rules, the procedure by which rebuilders build a Git
// tree. Every Git recipe names a version. Any change that makes the same tree and
// environment produce different files requires a new version. A rebuilder that lacks the
// version then reports that, instead of voting for a different result. Earlier versions
// never change, so that their releases can be rebuilt. docs/spec/git-backend.md lists the
// differences.
type Rules int

// The versions of the built-in rules.
const (
	Rules1 Rules = 1 + iota
	Rules2
	Rules3
	Rules4
	Rules5
	NewestRules = Rules5
)

// String returns the value of [ParamRules].
func (r Rules) String() string { return strconv.Itoa(int(r)) }

// Check returns an error unless this program supports version r.
func (r Rules) Check() error {
	if r < Rules1 || r > NewestRules {
		return fmt.Errorf("version %v of the built-in rules is required, and this program has versions %v to %v", r, Rules1, NewestRules)
	}
	return nil
}

// sufficientRules returns the default version of the rules for p. That is version 2, which
// more rebuilders support, unless the project uses a later feature. top is the whole
// repository, and version is the release version that the user requested, or "".
func (p *Project) sufficientRules(top *gitsource.Tree, version string) Rules {
	// For a signed tag, rebuilders also read the build file at the top of the repository,
	// so the rules must suffice for that file too. Its errors are ignored here, because
	// [RestrictSignedTree] reports them.
	atTop, _ := readBuildFile(top, NewestRules)
	switch {
	case p.tagSuffix != "" || atTop.tagSuffix != "" || dropsSuffix(gitsource.TagVersion(top.Tag), version):
		return Rules5
	case len(top.LFS) > 0 || p.converted || atTop.converted:
		return Rules4
	case p.FullHistory || atTop.fullHistory || p.Locks.UsesRules3():
		return Rules3
	}
	return Rules2
}

// RulesOf returns the version that a recipe names, or zero if the parameter is missing or
// not a number.
func RulesOf(r attest.Recipe) Rules {
	n, err := strconv.Atoi(r.Parameters[ParamRules])
	if err != nil {
		return 0
	}
	return Rules(n)
}
