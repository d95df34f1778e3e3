package evidence

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// decided is a signer's decision about a release whose signature and inclusion in the log
// were verified. Each signature in a bundle names such a decision: the release's own, or an
// earlier one if the same bytes were signed before.
type decided struct {
	attest.Decision

	digest attest.Digest
	index  int64
	origin string // origin of the log, according to the decision's policy
	used   bool   // a signature refers to this earlier decision
}

// checkDecisionLogged verifies the signer's signature on the decision, and that the
// decision is about this release and its artifacts. It also verifies that the decision is
// in the log after the opening, which started the release, and records when the log's
// witnesses saw it.
func (v *verifier) checkDecisionLogged() (string, error) {
	p := v.policyCase.Policy
	d, proof, err := v.bundle.Decision.Open(p.SignerKey, p.Log.Key)
	if err != nil {
		return "", err
	}
	if err := v.policyCase.Concerns(d); err != nil {
		return "", err
	}
	if proof.Index <= v.openingIndex {
		return "", fmt.Errorf("it is at entry %d of the log, before its opening at entry %d", proof.Index, v.openingIndex)
	}
	if err := d.Decides(v.bundle.Artifacts); err != nil {
		return "", err
	}
	// The evaluation of the votes needs the list of files if the publisher claimed only
	// some of them.
	v.policyCase.Lists = map[attest.Digest]attest.Artifacts{d.Set: v.bundle.Artifacts}
	if v.report.Seen.Decision, v.report.Witnesses, err = v.checkWitnessed(proof.Checkpoint); err != nil {
		return "", err
	}
	v.decided = decided{Decision: d, digest: v.bundle.Decision.Envelope.Digest(), index: proof.Index, origin: v.report.Origin}
	v.report.Decision = d
	v.report.decision = v.decided.digest
	v.report.LogIndex = proof.Index
	v.report.TreeSize = v.bundle.Decision.Material.Entries[0].InclusionProof.TreeSize
	return fmt.Sprintf("signer %s decided at %v: entry %d of %s, in a tree of %d%s",
		d.Signer, d.Decided, proof.Index, v.report.Origin, v.report.TreeSize, describeCosigners(v.report.Witnesses)), nil
}

func (v *verifier) checkPolicyInForce() (string, error) {
	if err := v.policyCase.Policy.InForce(v.decided.Decided); err != nil {
		return "", err
	}
	return fmt.Sprintf("policy %d was in force at the time of the decision", v.policyCase.Policy.Serial), nil
}

// checkAgreement evaluates the votes again, as the signer did, and fails unless they reach
// agreement. If the decision differs from that result, it stores the error for
// [verifier.checkVerdict] to report.
func (v *verifier) checkAgreement() (string, error) {
	verdict, err := policy.Follows(v.policyCase, v.decided.Decision)
	if verdict.Outcome != policy.Agreed {
		return "", err
	}
	v.report.Verdict, v.contradiction = verdict, err
	return verdict.Explanation, nil
}

// checkVerdict checks that the decision lists exactly the bundle's votes, and matches the
// result of [verifier.checkAgreement].
func (v *verifier) checkVerdict() (string, error) {
	d := v.decided.Decision
	if len(v.bundle.Votes) != len(d.Votes) {
		return "", fmt.Errorf("the decision lists %d votes and reports, the bundle contains %d", len(d.Votes), len(v.bundle.Votes))
	}
	if v.contradiction != nil {
		return "", v.contradiction
	}
	// Votes are blind if the files were not yet public, so that no rebuilder could copy
	// their digests.
	blind := "the votes were blind: as far as this evidence shows, the rebuilders voted before the artifacts were public"
	switch {
	case !d.Blind:
		blind = "the votes were not blind: the artifacts were public before the rebuilders voted"
	case len(v.bundle.Earlier) > 0: // the following steps refuse an earlier decision that is not about a file of this release
		blind = "the votes were not blind for the files that an earlier decision names"
	}
	return fmt.Sprintf("the decision lists exactly these votes; %s", blind), nil
}

// checkEarlierDecisions verifies the earlier decisions whose signatures this release
// reuses, and stores them in v.earlier. It marks the report as insecure if the policy of
// such a decision is.
//
// Each decision is verified with the signer key from its own policy if the chain has that
// policy, and from the release's policy otherwise. Inclusion is always verified with the
// log key of the release's policy: the log's origin may have changed since, but its tree
// is continuous.
func (v *verifier) checkEarlierDecisions() (string, error) {
	var olderNotes strings.Builder
	for i, s := range v.bundle.Earlier {
		if s.Envelope == nil {
			return "", malformed("the envelope does not contain a decision")
		}
		unverified, err := attest.ParseDecision(s.Envelope.Payload)
		if err != nil {
			return "", err
		}
		p := v.policyCase.Policy
		if ownPolicy, known := v.chain.ByDigest(unverified.Policy); known {
			p = ownPolicy
		}
		d, proof, err := s.Open(p.SignerKey, v.policyCase.Policy.Log.Key)
		if err != nil {
			return "", err
		}
		if proof.Index >= v.decided.index {
			return "", fmt.Errorf("entry %d of the log is not earlier than the release's own decision, entry %d", proof.Index, v.decided.index)
		}
		if _, _, err := v.checkWitnessed(proof.Checkpoint); err != nil {
			return "", err
		}
		if i > 0 && v.earlier[i-1].index >= proof.Index {
			return "", malformed("earlier decision at entry %d is out of order or listed twice", proof.Index)
		}
		if p.Serial < v.pinned.Serial {
			fmt.Fprintf(&olderNotes, "; entry %d was decided under policy %d, older than the pinned policy %d", proof.Index, p.Serial, v.pinned.Serial)
		}
		v.report.Insecure = v.report.Insecure || p.Insecure
		v.earlier = append(v.earlier, decided{Decision: d, digest: s.Envelope.Digest(), index: proof.Index, origin: p.Log.Origin})
	}
	if len(v.earlier) == 0 {
		return "none; the release reuses no signature of an earlier release", nil
	}
	v.report.decidedBefore = v.filesDecidedBefore()
	return fmt.Sprintf("%d in the log, before this one%s", len(v.earlier), olderNotes.String()), nil
}

// filesDecidedBefore returns the short names of the release's files whose digests were
// already public, because one of the bundle's earlier decisions lists them.
func (v *verifier) filesDecidedBefore() []string {
	var names []string
	for _, a := range v.bundle.Artifacts.Files() {
		if slices.ContainsFunc(v.earlier, func(d decided) bool { return d.agreedOn(a) }) {
			names = append(names, artifactname.Short(a.Name))
		}
	}
	return names
}

// agreedOn reports whether d lists the bytes of a, under any name.
func (d *decided) agreedOn(a attest.Artifact) bool {
	return slices.ContainsFunc(d.Artifacts, func(b attest.Agreed) bool { return a.SHA256 == b.SHA256 && a.SHA512 == b.SHA512 })
}
