package translog

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// DecidedFile returns the SHA-256 of the decided file called name in suite, or false if
// there is none. A file is decided if the log has a decision to sign it.
//
// Several decisions can contain the same name. The first of them owns the name, and the
// methods in this file answer from the owner. A decision is void if it is unsigned, and
// its policy had ended or its request has a later attempt. If the owner is void when
// another decision with the name is logged, that decision becomes the owner. DecidedFile
// returns false while the owner is void.
func (f *Follower) DecidedFile(suite, name string) (sha256 attest.Digest, ok bool) {
	x := &f.state
	owner, known := x.names[suite][name]
	if !known || !x.decisionCounts(&x.releases[owner.release]) {
		return sha256, false
	}
	return x.files[owner.file], true
}

// DecidedWith reports whether the SHA-512 of the decided file called name in suite equals
// sha512 in its first half, which is all that it compares. Unlike [Follower.DecidedFile],
// it does not ignore a void decision.
func (f *Follower) DecidedWith(suite, name string, sha512 attest.Digest512) bool {
	owner, known := f.state.names[suite][name]
	return known && f.state.sha512s[owner.file] == contentKeyOf(sha512)
}

// DecidedSource returns the name and version of the source whose release decided the file
// called name in suite. Both are empty if there is no decision.
func (f *Follower) DecidedSource(suite, name string) (source, version string) {
	x := &f.state
	owner, known := x.names[suite][name]
	if !known {
		return "", ""
	}
	return x.interned[owner.source], x.interned[x.releases[owner.release].sourceVersion]
}

// DecidedFromTag reports whether the decided file called name in suite was built from a Git
// tag.
func (f *Follower) DecidedFromTag(suite, name string) bool {
	x := &f.state
	owner, known := x.names[suite][name]
	return known && x.interned[x.releases[owner.release].tag] != ""
}

// DecidedAndSigned reports whether the log has signatures on the decision about the file
// called name in suite.
func (f *Follower) DecidedAndSigned(suite, name string) bool {
	owner, known := f.state.names[suite][name]
	return known && f.state.releases[owner.release].signed
}

// DecidedPolicy returns the policy under which the file called name in suite was decided,
// or nil if there is no decision.
func (f *Follower) DecidedPolicy(suite, name string) *policy.Version {
	x := &f.state
	owner, known := x.names[suite][name]
	if !known {
		return nil
	}
	return x.versions[x.releases[owner.release].version]
}
