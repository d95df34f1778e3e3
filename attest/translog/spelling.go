package translog

import (
	"fmt"
	"slices"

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

// spellings supplements followerState.names for finding the other spellings of a file name.
// A file can be logged under its short name, such as SHA256SUMS, or under a name that is
// qualified with its source, version and architecture, such as hello@1.2@amd64@SHA256SUMS.
// A name is called decided if a logged decision to sign contains it.
type spellings struct {
	// qualified has the decided names for which [artifactname.IsQualified] is true.
	qualified map[SpellingKey][]string
	// repeated lists all releases of each name that was decided more than once. They can
	// belong to different versions, if the file did not change.
	repeated map[suiteName][]uint32
}

type suiteName struct{ suite, name string }

func newSpellings() spellings {
	return spellings{qualified: map[SpellingKey][]string{}, repeated: map[suiteName][]uint32{}}
}

// CheckSpelling returns an error that wraps [ErrNameContent] if the file called name in
// release has different content under another spelling of its name
// (docs/spec/git-backend.md, "Names"). It compares the file with the log's decisions, and
// with the names that were lost in a restore. It returns nil for a release that is not in
// the log.
//
// Call it in addition to [Follower.CheckName] before deciding and before signing. A logged
// decision stays valid even if CheckSpelling rejects its files, because earlier signers did
// not compare spellings. For the same reason, CheckSpelling tolerates a conflicting
// decision if name is already signed for the release's version, or if it was decided first
// and the conflicting decision is unsigned.
func (f *Follower) CheckSpelling(release attest.Digest, name string, sha256 attest.Digest) error {
	x := &f.state
	i, known := x.byID[release]
	if !known {
		return nil
	}
	r := &x.releases[i]
	suite := x.interned[r.suite]
	file := x.fileOf(r, name, sha256)
	// The spellings to compare are the source's qualified names with the same short name,
	// and the short name itself. Contradicts ignores other versions and architectures.
	qualified := x.spellings.qualified[SpellingKeyOf(suite, file.Source, name)]
	for _, otherName := range append(slices.Clone(qualified), artifactname.Short(name)) {
		owner, taken := x.names[suite][otherName]
		if !taken {
			continue
		}
		for _, holder := range x.releasesWithName(suite, otherName) {
			other := x.fileOf(holder, otherName, x.files[owner.file])
			if file.Contradicts(other) && !x.maySignDespite(suite, file, holder) {
				return fmt.Errorf("%v %w, under the name %s (log entry %d); publish it under another name or version", file, ErrNameContent, otherName, holder.decisionIndex)
			}
		}
	}
	return f.checkLostSpelling(suite, file)
}

// maySignDespite reports whether file may be signed although the release rival has decided
// different content for it. It may if it is already signed, or if it was decided first and
// rival is not signed.
func (x *followerState) maySignDespite(suite string, file NamedFile, rival *releaseState) bool {
	return slices.ContainsFunc(x.releasesWithName(suite, file.Name), func(r *releaseState) bool {
		if !file.IsOfSameVersion(x.fileOf(r, file.Name, file.SHA256)) {
			return false
		}
		if r.signed {
			return true
		}
		return r.decisionIndex < rival.decisionIndex && !rival.signed
	})
}

func (x *followerState) fileOf(r *releaseState, name string, sha256 attest.Digest) NamedFile {
	return NamedFile{Source: x.interned[r.source], Version: x.interned[r.sourceVersion], Name: name, SHA256: sha256}
}

// releasesWithName returns the releases of suite whose decisions contain a file called
// name.
func (x *followerState) releasesWithName(suite, name string) (holders []*releaseState) {
	for _, i := range x.spellings.repeated[suiteName{suite, name}] {
		holders = append(holders, &x.releases[i])
	}
	if o, taken := x.names[suite][name]; taken && holders == nil {
		holders = append(holders, &x.releases[o.release])
	}
	return holders
}

// learnSpelling records that release has decided a file called name. It must be called
// before x.names is updated for that name.
func (x *followerState) learnSpelling(release uint32, name string) {
	r := &x.releases[release]
	suite := x.interned[r.suite]
	if o, taken := x.names[suite][name]; taken {
		key := suiteName{suite, name}
		holders := x.spellings.repeated[key]
		if holders == nil {
			holders = []uint32{o.release}
		}
		x.spellings.repeated[key] = append(holders, release)
		return
	}
	if artifactname.IsQualified(name) {
		key := SpellingKeyOf(suite, x.interned[r.source], name)
		x.spellings.qualified[key] = append(x.spellings.qualified[key], name)
	}
}
