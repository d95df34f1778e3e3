// Package gitsource pins a Git commit as pack files, and verifies such packs.
//
// A publisher, who requests a release, calls [ParseTarget] and [Fetch]. Fetch runs git, so
// that the user's credentials and proxies work, and writes one pack for the repository and
// one for each submodule. Each of these can have a second pack with its history.
//
// A rebuilder calls [Open], [CheckVersion] and [Tree.VerifyTag], and then
// [Tree.CheckoutWatched]. They trust nothing in the packs, and run no program.
// docs/spec/git-source.md has the rules.
//
// The Git sources of a PKGBUILD, Arch Linux's build script, require the files of their
// whole history, which is too much to upload. For them a publisher calls [Clone] and makes
// a [Pin], a list of commit and tag IDs, and a rebuilder downloads the objects with
// [Pin.Fetch]. Both run git, without the user's settings.
//
// [OpenLocal] opens the user's repository to read tags, and to create the tags that
// reprosign has signed.
package gitsource

import (
	"errors"
	"fmt"
)

// Errors about the source itself, as opposed to faults of the machine. Retrying with the
// same packs and keys cannot help.
var (
	// ErrMalformed means that a pack, a tree or a key is damaged or unsafe, or exceeds a
	// limit.
	ErrMalformed = errors.New("invalid Git source")
	// ErrContradiction means that the packs do not hold exactly the commit, or that the tag
	// names another commit, tag or version.
	ErrContradiction = errors.New("Git source contradicts the request")
	// ErrUntrusted means that the tag has no valid signature by any of the given keys.
	ErrUntrusted = errors.New("tag is not signed by a key of the policy")
)

// classifiedError makes an error match one of the sentinel errors above, without changing
// its text.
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
