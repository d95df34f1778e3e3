package translog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Errors about file names. The first release that contains a file name in a suite determines
// its content and its source for ever.
var (
	ErrNameContent = errors.New("has other content in this suite already")
	ErrNameSource  = errors.New("belongs to another source in this suite")
)

// Release is what the log contains about a release.
type Release struct {
	Index       int64 // number of the opening's log entry, from 0
	Request     attest.Digest
	Policy      *policy.Version // in force at the opening
	Attempt     int
	Publisher   string
	Suite       string
	Source      string
	Tag, Commit string   // empty unless it is a release from Git
	Decision    *Decided // nil if there is none
	// Withdrawn says that this release, or an earlier attempt at its request, was withdrawn.
	Withdrawn bool
	// Reopened says that there was a later attempt at its request, since this release had
	// expired. If it has a decision, the witnesses saw that too late.
	Reopened bool
	// Equivocators has one rebuilder of each operator that voted for two artifact sets.
	Equivocators []string
	// Complainants are the rebuilders that complained about the decision, see
	// [attest.Complaint]. The complaints are not checked here; policy.Dispute.Judge does that.
	Complainants []string
	// Refused says why a decision about the release in the log has no effect, "" if there is
	// no such decision.
	Refused string
}

// Decided is a decision in the log.
type Decided struct {
	Index     int64 // number of its log entry, from 0
	Statement attest.Digest
	Release   attest.Digest
	At        attest.Time
	Ground    attest.Ground
	Origin    string // name of the log in the decision's policy
	Signer    string // name of the statement key that signed it
	Late      bool   // its policy had ended, see [Fact].Late
}

// Release returns what the log contains about a release. It returns false if the log has no
// opening of the release.
func (f *Follower) Release(id attest.Digest) (Release, bool) {
	x := &f.index
	i, known := x.byID[id]
	if !known {
		return Release{}, false
	}
	r := &x.releases[i]
	return Release{
		Index: r.opened, Request: r.request, Policy: x.versions[r.version], Attempt: int(r.attempt),
		Publisher: x.words[r.publisher], Suite: x.words[r.suite], Source: x.words[r.source], Tag: x.words[r.tag], Commit: x.words[r.commit],
		Decision: x.decisionOf(r), Withdrawn: x.isWithdrawn(r),
		Reopened:     x.isReopened(r),
		Equivocators: slices.Clone(x.equivocators[id]), Complainants: slices.Clone(x.complainants[id]), Refused: x.refused[id],
	}, true
}

// Contradiction returns a message if the admins signed two different policies with the same
// serial number, and no newer one since. Sign nothing in that case. Otherwise it returns "".
func (f *Follower) Contradiction() string { return f.index.contradicted }

// CheckName returns an error if an artifact may not have this name in the suite, because the
// log has a decision about the name with other content ([ErrNameContent]) or from another
// source ([ErrNameSource]).
func (f *Follower) CheckName(suite, source, name string, sha256 attest.Digest) error {
	x := &f.index
	o, taken := x.names[suite][name]
	if !taken {
		return nil
	}
	refuse := func(why error) error {
		return fmt.Errorf("file name %s %w (log entry %d); publish it under another name or version", name, why, x.releases[o.release].decided)
	}
	if x.words[o.source] != source {
		return refuse(fmt.Errorf("%w, %s", ErrNameSource, x.words[o.source]))
	}
	if x.files[o.file] != sha256 {
		return refuse(ErrNameContent)
	}
	return nil
}

// decisionCounts reports whether the decision about a release still counts. A signed decision always
// counts. An unsigned decision came too late if its policy had ended, or if the coordinator has opened
// its request again.
func (x *index) decisionCounts(r *entryRelease) bool {
	if r.signed {
		return true
	}
	return !r.late && !x.isReopened(r)
}

// isReopened reports whether the log has a later attempt at a release's request.
func (x *index) isReopened(r *entryRelease) bool {
	return x.reopened[r.request].after(turn{x.versions[r.version].Serial, int(r.attempt)})
}

// FirstDecision returns the first decision in the log about a file, given by its SHA-512, in
// a suite that signs artifacts with the certificate. The signature of the file must name this
// decision, so that there is only one signature for each file and certificate.
//
// A decision counts even if its release was withdrawn later, since it may have been signed
// before. If the release was opened again, or its policy had ended, the decision counts only if
// the log has signatures on it.
func (f *Follower) FirstDecision(sha512 attest.Digest512, certificate string) (Decided, bool) {
	return f.FirstDecisionSince(sha512, certificate, 0)
}

// FirstDecisionSince is [Follower.FirstDecision] for a certificate that is valid from a time on. It
// skips earlier decisions, because the certificate cannot have signed on them.
func (f *Follower) FirstDecisionSince(sha512 attest.Digest512, certificate string, from attest.Time) (Decided, bool) {
	x := &f.index
	for _, i := range x.releasesWithBytes(sha512) {
		r := &x.releases[i]
		if !x.decisionCounts(r) || r.at < from {
			continue
		}
		suite, err := x.versions[r.version].Suite(x.words[r.suite])
		if err == nil && suite.MaySign(certificate) == nil {
			return *x.decisionOf(r), true
		}
	}
	return Decided{}, false
}

// Deciding returns the releases of a suite that have decided the bytes of [Follower.DecidedFile], and
// whether the log has signatures on a release with these bytes in any suite.
func (f *Follower) Deciding(suite, name string) (releases []Release, signed bool) {
	x := &f.index
	o, known := x.names[suite][name]
	if !known {
		return nil, false
	}
	deciding := []uint32{o.release}
	if sha512, shared := x.shared[x.files[o.file]]; shared {
		deciding = x.releasesWithBytes(sha512)
	}
	for _, i := range deciding {
		r := &x.releases[i]
		signed = signed || r.signed
		if x.decisionCounts(r) && x.words[r.suite] == suite {
			release, _ := f.Release(r.id)
			releases = append(releases, release)
		}
	}
	return releases, signed
}

// DecidedIn returns the SHA-256 of each artifact in the decision about a release.
func (f *Follower) DecidedIn(release attest.Digest) []attest.Digest {
	i, known := f.index.byID[release]
	if !known {
		return nil
	}
	return slices.Clone(f.index.filesOfRelease(&f.index.releases[i]))
}
