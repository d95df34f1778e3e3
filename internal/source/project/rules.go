package project

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/reprosign/reprosign/attest"
)

// Rules is a version of the built-in rules, the procedure by which rebuilders build a Git
// tree. Every Git recipe names a version. Any change that makes the same tree and
// environment produce different files requires a new version. A rebuilder that lacks the
// version then reports that, instead of voting for a different result.
//
// Versions 2 to 5 share one implementation, and differ only in
// [lockfile.Set.RefuseRemoteNPM]. See docs/spec/git-backend.md.
type Rules int

// Versions of the built-in rules.
const (
	// RetiredRules can no longer be built. Its releases still verify.
	RetiredRules Rules = 1
	OldestRules  Rules = 2
	NewestRules  Rules = 5 // the version of new releases
)

// ErrRetiredRules is the error of [Rules.Check] for [RetiredRules]. Its text fits into the
// remedy of a rebuilder's statement.
var ErrRetiredRules = errors.New("version 1 of the built-in rules is retired, so a release with it still verifies but can get no new votes; " +
	"release a new version, or have the admins exempt its files with reprosign index exempt")

// String returns the value of [ParamRules].
func (r Rules) String() string { return strconv.Itoa(int(r)) }

// Check returns an error unless this program can build with version r.
func (r Rules) Check() error {
	switch {
	case r == RetiredRules:
		return ErrRetiredRules
	case r < OldestRules || r > NewestRules:
		return fmt.Errorf("version %v of the built-in rules is required, and this program has versions %v to %v", r, OldestRules, NewestRules)
	}
	return nil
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
