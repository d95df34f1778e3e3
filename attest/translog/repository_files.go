package translog

import (
	"regexp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/pure/tagpackage"
)

// DecidedFile returns the SHA-256 that the log has decided for a file name in a suite, or
// false if there is no decision. Decisions that came too late and are not signed do not count.
func (f *Follower) DecidedFile(suite, name string) (sha256 attest.Digest, ok bool) {
	x := &f.index
	o, known := x.names[suite][name]
	if !known || !x.decisionCounts(&x.releases[o.release]) {
		return sha256, false
	}
	return x.files[o.file], true
}

// DecidedWith reports whether the file of [Follower.DecidedFile] was decided with this SHA-512.
func (f *Follower) DecidedWith(suite, name string, sha512 attest.Digest512) bool {
	o, known := f.index.names[suite][name]
	return known && f.index.sha512s[o.file] == keyOfBytes(sha512)
}

// DecidedSource returns name and version of the source in the request behind
// [Follower.DecidedFile]. Both are empty if there is no decision.
func (f *Follower) DecidedSource(suite, name string) (source, version string) {
	x := &f.index
	o, known := x.names[suite][name]
	if !known {
		return "", ""
	}
	return x.words[o.source], x.words[x.releases[o.release].sourceVersion]
}

// DecidedFromTag reports whether the request behind [Follower.DecidedFile] was for a Git tag.
func (f *Follower) DecidedFromTag(suite, name string) bool {
	x := &f.index
	o, known := x.names[suite][name]
	return known && x.words[x.releases[o.release].tag] != ""
}

// DecidedAndSigned reports whether the log has signatures on the decision behind [Follower.DecidedFile].
func (f *Follower) DecidedAndSigned(suite, name string) bool {
	o, known := f.index.names[suite][name]
	return known && f.index.releases[o.release].signed
}

// DecidedPolicy returns the policy of the decision behind [Follower.DecidedFile], or nil if there is
// no decision.
func (f *Follower) DecidedPolicy(suite, name string) *policy.Version {
	x := &f.index
	o, known := x.names[suite][name]
	if !known {
		return nil
	}
	return x.versions[x.releases[o.release].version]
}

// DecidedVersion returns the version of a decided package for apt or pacman, or "" if no decision
// has such a file. It is the version in the file's name. The name of a Debian package has no epoch,
// so the version gets the epoch of the package's release. If the name of a tag's package has
// another form, DecidedVersion returns the tag's version.
func (f *Follower) DecidedVersion(file attest.Key) string {
	word, known := f.index.packages[file]
	if !known {
		return ""
	}
	return f.index.words[word]
}

// usualVersion matches a package's version, which begins with a digit. It does not match what the names
// hello_v1.2_amd64.deb and hello-1.2-linux-amd64.pkg.tar.zst have in the place of a version.
var usualVersion = regexp.MustCompile(`\A[0-9]([^-]*|.*-[0-9][^-]*)\z`)

// learnPackage notes the version of an artifact, if it is a package that an index can list.
func (x *index) learnPackage(r *entryRelease, a NamedBytes) {
	name, ok := packaging.ParseFileName(a.Name)
	fromTag := x.words[r.tag] != ""
	if fromTag && (!ok || !usualVersion.MatchString(name.Version)) {
		name.Version = tagpackage.FromTag(name.Kind, x.words[r.sourceVersion])
		ok = true
	}
	if _, known := x.packages[attest.KeyOf(a.SHA256)]; known {
		return
	}
	if !ok {
		return
	}
	if name.Kind != packaging.Deb && name.Kind != packaging.Pacman {
		return
	}
	// The file name of a Debian package leaves out the epoch, so the package gets its release's epoch.
	epoch, _, _ := packaging.SplitVersion(x.words[r.sourceVersion])
	if epoch != "" && name.Kind == packaging.Deb {
		name.Version = epoch + ":" + name.Version
	}
	x.packages[attest.KeyOf(a.SHA256)] = x.intern(name.Version)
}
