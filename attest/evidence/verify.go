package evidence

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// ErrNotVerified is wrapped by the errors of [Verify] and its variants for indexes and
// approvals, and by errors about a file that does not match its report. The rest of the
// error says which step failed, and why.
var ErrNotVerified = errors.New("evidence not verified")

func notVerified(step string, err error) error {
	return fmt.Errorf("%w: %s: %w", ErrNotVerified, step, err)
}

// step is one step of a verification. The detail that check returns is shown in the report.
type step struct {
	what  string
	check func() (detail string, err error)
}

// runSteps runs the steps in order, and stops at the first step that fails.
func runSteps(steps []step) ([]Step, error) {
	passed := make([]Step, 0, len(steps))
	for _, s := range steps {
		detail, err := s.check()
		if err != nil {
			return nil, notVerified(s.what, err)
		}
		passed = append(passed, Step{s.what, detail})
	}
	return passed, nil
}

// Verify checks a bundle, starting from the trusted policy in t. To check a file, call [Report.CheckFile]
// next. Errors wrap [ErrNotVerified]. Some also wrap [ErrOtherInstallation], [ErrStolen] or [ErrNeedsProof],
// which name the cause.
func Verify(b *Bundle, t Trust) (*Report, error) {
	v := &verifier{policyPath: policyPath{trust: t, proof: b.Proof}, bundle: b, report: &Report{set: b.Artifacts}}
	return v.verify()
}

// verify runs all steps. Their order matters, because each step relies on the fields that the earlier steps
// have verified and set.
func (v *verifier) verify() (*Report, error) {
	if err := v.bundle.check(); err != nil {
		return nil, notVerified("bundle", err)
	}
	var err error
	v.report.Steps, err = runSteps([]step{
		{"pinned policy", v.checkPinnedPolicy},
		{"policy chain", v.checkPolicyChain},
		{"request", v.checkRequest},
		{"opening", v.checkOpening},
		{"opening in the log", v.checkOpeningLogged},
		{"claim", v.checkClaim},
		{"votes", v.checkVotes},
		{"artifacts", v.checkArtifacts},
		{"decision in the log", v.checkDecisionLogged},
		{"policy in force", v.checkPolicyInForce},
		{"agreement", v.checkAgreement},
		{"verdict", v.checkVerdict},
		{"witness time", v.checkWitnessTime},
		{"earlier decisions", v.checkEarlierDecisions},
		{"certificates", v.openCertificates},
		{"signatures", v.openSignatures},
	})
	if err != nil {
		return nil, err
	}
	if git := v.report.Git(); git != nil {
		v.report.Steps = append(v.report.Steps, Step{"commit", git.describeChecks()})
	}
	// The pinned policy may be newer than the release's, and may declare keys stolen.
	pinnedSteps, err := v.checkAgainstPinned(v)
	if err != nil {
		return nil, err
	}
	v.report.Steps = append(v.report.Steps, pinnedSteps...)
	v.report.Operators = v.operators()
	return v.report, nil
}

// Reevaluate checks whether the signer decided correctly, not whether anybody may rely on
// the decision. It is like [Verify], but accepts a bundle without signatures even if the
// log's witnesses saw the decision too late, and then sets [Report.TooLate]. The signer
// could not know of that delay when it decided, but it must not sign afterwards.
func Reevaluate(b *Bundle, t Trust) (*Report, error) {
	v := &verifier{policyPath: policyPath{trust: t, proof: b.Proof}, bundle: b, allowTooLate: true, report: &Report{set: b.Artifacts}}
	return v.verify()
}

// verifier is the state of one verification of a [Bundle]. Each step stores what it has
// verified here, for the later steps. The pinned policy in policyPath is the policy that
// the caller trusts.
type verifier struct {
	policyPath

	bundle *Bundle
	report *Report
	// allowTooLate accepts a decision that the witnesses saw too late, if the bundle has no signatures.
	allowTooLate bool
	batch        *Batch // may be nil

	suite      *policy.Suite
	policyCase policy.Case // input for evaluating the votes, filled in by the steps

	// openingIndex is the number of the opening's log entry.
	openingIndex  int64
	decided       decided
	contradiction error // how the decision differs from what the votes agree on
	// earlier holds the decisions of earlier releases whose signatures this release reuses.
	earlier      []decided
	certificates []certificate
}

// checkPolicyChain checks that the bundle's policies link the pinned policy with the release's policy, which
// may be newer or older.
func (v *verifier) checkPolicyChain() (string, error) {
	claimed, err := attest.ParseOpening(v.bundle.Opening.Payload)
	if err != nil {
		return "", err
	}
	version, detail, err := v.linkPolicies(v.bundle.Policies, claimedPolicy{claimed.Policy, claimed.PolicySerial, "release", "opened"})
	if err != nil {
		return "", err
	}
	v.policyCase.Policy = version
	v.report.Policy = version
	v.report.Origin = version.Log.Origin
	v.report.Pinned = v.pinned
	v.report.Unwitnessed = v.unwitnessed
	v.report.Insecure = v.insecure
	return detail, nil
}

// checkRequest checks that a publisher signed the request, and that the policy permits it.
func (v *verifier) checkRequest() (string, error) {
	p := v.policyCase.Policy
	r, err := attest.OpenRequest(v.bundle.Request, p.PublisherKey)
	if err != nil {
		return "", err
	}
	if err := p.Admit(r); err != nil {
		return "", err
	}
	v.suite, err = p.Suite(r.Suite)
	if err != nil {
		return "", err
	}
	v.policyCase.Request = r
	v.policyCase.RequestDigest = v.bundle.Request.Digest()
	v.report.Request = r
	return fmt.Sprintf("publisher %s requested %s %s (%s) in suite %s, as the policy allows", r.Publisher, r.Source, r.Version, r.Architecture, r.Suite), nil
}

// checkOpening checks that a coordinator signed the opening, the statement that starts a
// release, and that the opening names the request.
func (v *verifier) checkOpening() (string, error) {
	o, err := attest.OpenOpening(v.bundle.Opening, v.policyCase.Policy.CoordinatorKey)
	if err != nil {
		return "", err
	}
	if o.Request != v.policyCase.RequestDigest {
		return "", errors.New("the opening names another request")
	}
	v.policyCase.Opening = o
	v.policyCase.Release = v.bundle.Opening.Digest()
	v.report.Release = v.bundle.Opening.Digest()
	return fmt.Sprintf("coordinator %s opened attempt %d at %v, with the deadline %v", o.Coordinator, o.Attempt, o.Opened, o.Deadline), nil
}

// checkOpeningLogged checks that the opening is in the log, and records when the witnesses saw it.
func (v *verifier) checkOpeningLogged() (string, error) {
	p := v.policyCase.Policy
	key, err := p.CoordinatorKey(v.policyCase.Opening.Coordinator)
	if err != nil {
		return "", err
	}
	leaf := translog.OwnLeaf(v.bundle.Opening, key) // checkOpening has verified the signature
	proof, err := translog.ParseTLogProof([]byte(v.bundle.OpeningProof))
	if err != nil {
		return "", err
	}
	checkpoint, err := proof.Verify(leaf, p.Log.Key)
	if err != nil {
		return "", err
	}
	at, by, err := v.checkWitnessed(proof.Checkpoint)
	if err != nil {
		return "", err
	}
	v.openingIndex = proof.Index
	v.report.Seen.Opening = at
	v.report.OpeningLeaf = leaf
	return fmt.Sprintf("entry %d of %s, in a tree of %d%s", proof.Index, checkpoint.Origin, checkpoint.Size, describeCosigners(by)), nil
}

// checkClaim checks the publisher's claim, which describes the result of the publisher's
// own build. The request contains only a salted digest of the claim, so that rebuilders
// cannot copy the result. The bundle must contain the matching claim, or no claim if the
// request has none.
func (v *verifier) checkClaim() (string, error) {
	salted, claim := v.policyCase.Request.Claim, v.bundle.Claim
	switch {
	case salted.IsZero() && claim == nil:
		return "none; the publisher did not state which files it expects", nil
	case salted.IsZero():
		return "", errors.New("the bundle contains a claim, but the request has no digest of a claim")
	case claim == nil:
		return "", errors.New("the request has the digest of a claim, but the bundle lacks the claim")
	case !claim.Matches(salted):
		return "", errors.New("the publisher's claim does not match its digest in the request")
	}
	v.policyCase.Claim = claim
	v.report.claim = claim
	if claim.Files != nil {
		return fmt.Sprintf("the publisher's claim matches its digest in the request, and covers %d of the files", len(*claim.Files)), nil
	}
	return "the publisher's claim matches its digest in the request, and covers all files", nil
}

// checkVotes checks that a rebuilder of the policy signed each vote, and that the vote is about this release.
// [verifier.checkAgreement] counts the votes later.
func (v *verifier) checkVotes() (string, error) {
	var names []string
	for i, e := range v.bundle.Votes {
		if i > 0 && compareEnvelopes(v.bundle.Votes[i-1], e) >= 0 {
			return "", malformed("vote %d is out of order or listed twice", i+1)
		}
		r, err := attest.OpenRebuild(e, v.policyCase.Policy.RebuilderKey)
		if err != nil {
			return "", err
		}
		if r.Release != v.policyCase.Release {
			return "", fmt.Errorf("the statement of %s is about another release", r.Rebuilder)
		}
		v.policyCase.Votes = append(v.policyCase.Votes, policy.Vote{Rebuild: r, Statement: e.Digest()})
		names = append(names, r.Rebuilder+" ("+string(r.Outcome)+")")
	}
	slices.Sort(names)
	return "signed by " + strings.Join(names, ", "), nil
}

// checkArtifacts checks that the suite permits the release's artifacts, and records in
// the report which certificates sign them.
func (v *verifier) checkArtifacts() (string, error) {
	if err := v.suite.CheckRelease(v.policyCase.Request.Source, v.bundle.Artifacts); err != nil {
		return "", err
	}
	v.report.signing = v.suite.SigningCertificates(v.bundle.Artifacts)
	return fmt.Sprintf("%d in the release; the suite allows each type of file", len(v.bundle.Artifacts.Files())), nil
}
