package policy

import (
	"github.com/reprosign/reprosign/attest"
)

// Case is the input of [Evaluate]: a release with the rebuilders' statements and the
// objections about it. A release is one attempt at a publisher's request, and begins with
// the opening, a statement that the coordinator signs. A set is the list of files that a
// build produced, identified by its digest.
//
// Evaluate verifies no signatures, so the caller must have verified the request, the
// opening and the statements behind the votes and objections.
type Case struct {
	Policy        *Version // the policy that the opening names
	Request       attest.Request
	RequestDigest attest.Digest
	Opening       attest.Opening
	// Release is the release's id, the digest of the opening.
	Release attest.Digest
	// Claim holds the digests of the publisher's own build, of which the request has only a
	// salted digest. It is nil if there is none.
	Claim *attest.Claim
	// Lists maps set digests to their artifact lists. The caller must have checked each
	// list against its digest. If the claim covers only some files ([attest.Claim].Files),
	// the lists show which sets contain those files. The list of the agreed set is enough
	// to reach the same decision; the others make explanations more precise.
	Lists      map[attest.Digest]attest.Artifacts
	Votes      []Vote // votes and failure reports, in any order
	Objections []Objection
	// Late holds the statements that arrived after voting closed. They affect views and
	// explanations, but never the outcome.
	Late []Vote
}

// Vote is a verified rebuild statement. If its outcome is [attest.Built], it is a vote in
// the strict sense. Otherwise it is a failure statement, which this package calls a report.
type Vote struct {
	attest.Rebuild

	// Statement is the digest of the statement's envelope.
	Statement attest.Digest
}

// ObjectionKind is the reason of an objection.
type ObjectionKind string

// The kinds of objections.
const (
	// ObjectionEquivocation means that the operator of the named rebuilder voted for two
	// different sets. It is not needed if [Evaluate] accepts both votes, because it then
	// detects that itself.
	ObjectionEquivocation ObjectionKind = "equivocation"
	// ObjectionWithdrawal means that an admin, or the request's publisher, withdrew the
	// release.
	ObjectionWithdrawal ObjectionKind = "withdrawal"
)

// Objection is a reason against a release. It can delay or prevent agreement, never cause it.
type Objection struct {
	Kind      ObjectionKind
	Rebuilder string // set for an equivocation
}

// Outcome is the result of evaluating a case.
type Outcome string

// The outcomes, whose conditions [Evaluate] defines. Only Agreed permits signing.
const (
	// Waiting means that the release needs more votes or more time.
	Waiting Outcome = "waiting"
	// Agreed means that enough operators built the same set.
	Agreed Outcome = "agreed"
	// Held means that enough operators agree, but too many others dissent.
	Held Outcome = "held"
	// Conflict means that no attempt can reach agreement, or that the policy does not admit
	// the case.
	Conflict Outcome = "conflict"
	// Expired means that this attempt has ended without agreement, but another may succeed.
	Expired   Outcome = "expired"
	Withdrawn Outcome = "withdrawn"
)

// View is one rebuilder's result for a release, as shown in public.
type View string

// The views. A timed-out build is shown as build-failed, and a failed fetch as infra-error.
const (
	ViewPending     View = "pending"
	ViewAgrees      View = "agrees"
	ViewDiffers     View = "differs"
	ViewBuildFailed View = "build-failed"
	ViewInfraError  View = "infra-error"
	ViewEquivocated View = "equivocated"
)

// Verdict is the result of [Evaluate]. It counts operators, the people or organizations
// that run the rebuilders. The lists of operators, from the field Agree to the field
// Lapsed, are sorted and disjoint. If the policy does not admit the case, only the outcome
// and the explanations are set.
type Verdict struct {
	Outcome   Outcome
	Set       attest.Digest // the agreed set if Agreed, else zero
	Threshold int           // how many operators must agree
	Operators int           // the number of operators invited for this architecture
	// Reproduced reports whether the decision carries the property SLSA_BUILD_REPRODUCED.
	// It does if the outcome is Agreed, the policy enables SLSA properties and at least two
	// operators agree.
	Reproduced bool

	Agree       []string // voted for the agreed, claimed or leading set
	Differ      []string // voted for another set
	Failed      []string // build-failed or timed-out
	Errored     []string // infra-error or fetch-failed
	Equivocated []string // voted for two sets, so neither vote counts for agreement
	Waiting     []string // have not answered yet
	Lapsed      []string // have no key that is valid from the opening until now

	Accepted []attest.Digest          // the accepted votes and reports, sorted, as the decision lists them
	Ignored  map[attest.Digest]string // the votes and reports that Accepted omits, each with the reason
	Views    map[string]View          // by rebuilder name, for every invited rebuilder

	// Next is when to evaluate the case again if no statement arrives. It is zero unless
	// the outcome is Waiting, Held or Agreed.
	Next        attest.Time
	Retry       bool   // set with Expired: another attempt may reach agreement
	Explanation string // one human-readable sentence about the outcome
	// Progress is a form of Explanation that may be shown before the release is decided,
	// because it does not reveal who agrees with whom.
	Progress string

	ExplanationCode, ProgressCode ReasonCode // machine-readable forms of Explanation and Progress
}
