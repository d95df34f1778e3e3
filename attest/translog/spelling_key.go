package translog

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// This file detects different names in a suite that users would take for the same file
// (docs/spec/git-backend.md, "Names").
//
// The log can have a file under a qualified name, such as hello@1.0@amd64@tool.bin, but
// users see only its last part, the short name. So that name and tool.bin look like the
// same file if both come from hello 1.0, and the two names must not stand for different
// contents.

// NamedFile is a file of a release.
type NamedFile struct {
	Source, Version string // of the request
	Name            string // the name in the log, which may be qualified
	SHA256          attest.Digest
}

// Contradicts reports whether two files of a suite have different contents under two
// spellings of one name, and belong to the same source, version and architecture. A name
// that is not qualified counts for every architecture.
func (f NamedFile) Contradicts(other NamedFile) bool {
	if f.Name == other.Name || f.SHA256 == other.SHA256 {
		return false
	}
	if artifactname.Short(f.Name) != artifactname.Short(other.Name) {
		return false
	}
	mine, theirs := artifactname.Architecture(f.Name), artifactname.Architecture(other.Name)
	if mine != "" && theirs != "" && mine != theirs {
		return false
	}
	return f.IsOfSameVersion(other)
}

// IsOfSameVersion reports whether f and other belong to the same version of the same
// source, ignoring differences in spelling.
func (f NamedFile) IsOfSameVersion(other NamedFile) bool {
	return policy.NormalName(f.Source) == policy.NormalName(other.Source) && pkgname.SamePythonVersion(f.Version, other.Version)
}

// String names the file for people.
func (f NamedFile) String() string {
	return fmt.Sprintf("the file %s of %s %s", artifactname.Short(f.Name), f.Source, f.Version)
}

// SpellingKey is a map key that is equal for all spellings of a name. Files of other versions or
// architectures have the same key too, so compare the files under one key with
// [NamedFile.Contradicts].
type SpellingKey struct{ suite, source, short string }

// SpellingKeyOf returns the key of a name that a source has in a suite.
func SpellingKeyOf(suite, source, name string) SpellingKey {
	return SpellingKey{suite, policy.NormalName(source), artifactname.Short(name)}
}
