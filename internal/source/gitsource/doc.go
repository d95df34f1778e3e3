// Package gitsource pins a Git commit as packs, and checks such packs.
//
// A publisher calls [ParseTarget] and [Fetch]. They run git, so that the user's credentials and
// proxies work, and write one pack for the repository and one for each submodule. Each can
// have a second one with its history.
//
// A rebuilder calls [Open], [CheckVersion] and [Tree.VerifyTag], and then [Tree.Checkout]. They
// trust nothing in the packs, and run no program. docs/spec/git-source.md has the rules.
//
// The Git sources of a PKGBUILD require the files of their whole history, which is too much to
// upload. For them a publisher calls [Clone] and makes a [Pin], and a rebuilder calls [Pin.Fetch].
// Both run git, without the user's settings.
//
// [OpenLocal] reads and creates tags in the user's repository, for signatures by approval.
package gitsource

import (
	"errors"
	"fmt"
)

// Errors about the source itself. Trying again with the same packs cannot help. Any other error
// of [Open] or of a [Tree] is a fault of the machine.
var (
	// ErrMalformed says that a pack, a tree or a key is damaged, unsafe or past a limit.
	ErrMalformed = errors.New("invalid Git source")
	// ErrContradiction says that the packs do not hold exactly the commit, or that the tag names
	// another commit, tag or version.
	ErrContradiction = errors.New("Git source contradicts the request")
	// ErrUntrusted says that none of the given keys has validly signed the tag.
	ErrUntrusted = errors.New("tag is not signed by a key of the policy")
)

// classifiedError gives an error one of the classes above, and leaves its text as it is.
type classifiedError struct {
	error
	class error
}

// Unwrap is for [errors.Is].
func (c classifiedError) Unwrap() []error { return []error{c.class, c.error} }

func malformed(format string, args ...any) error {
	return classifiedError{fmt.Errorf(format, args...), ErrMalformed}
}

func contradiction(format string, args ...any) error {
	return classifiedError{fmt.Errorf(format, args...), ErrContradiction}
}

func untrusted(format string, args ...any) error {
	return classifiedError{fmt.Errorf(format, args...), ErrUntrusted}
}
