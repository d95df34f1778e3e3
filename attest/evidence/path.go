package evidence

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// ErrOtherInstallation reports that the policies in the evidence are unrelated to the
// policies in the trust file, so they seem to belong to another log with other admins.
var ErrOtherInstallation = errors.New("the trust file is of another installation than the evidence")

// policyPath links two policies: the pinned policy, which the caller trusts, and the
// decision's own policy, under which the decision was made. The verifiers of releases,
// indexes and approvals embed it.
//
// If the own policy is newer, the admins' signatures must lead to it from the pinned
// policy. If it is older, the predecessor digests must lead back to it, and the decision
// must also pass [policyPath.checkEndedPolicy].
//
// A verifier calls [policyPath.checkPinnedPolicy] and [policyPath.linkPolicies], which
// set the policies and the witnesses. It then runs its own checks under the own policy,
// and ends with [policyPath.checkAgainstPinned].
type policyPath struct {
	trust Trust
	proof *Proof // from the evidence; may be nil
	// ownWitnesses makes the check use the witnesses of the decision's own policy, as the
	// signer did, instead of the witnesses of the pinned policy. Witnesses are the parties
	// that cosign the log's checkpoints.
	ownWitnesses bool
	// chainPreloaded is true if a [Batch] has already set chain to all policies of the
	// trust, and these include the policies of the evidence.
	chainPreloaded bool

	pinned, own *policy.Version
	chain       *policy.Chain
	// trustedWitnesses are the witnesses of the trust file, or else of the pinned policy.
	// With ownWitnesses, they are those of the own policy.
	trustedWitnesses policy.Witnesses
	// witnesses must have cosigned the evidence's checkpoints. They are trustedWitnesses,
	// or the witnesses of the own policy if it is older than the pinned policy.
	witnesses policy.Witnesses

	unwitnessed, insecure bool // values for [Report].Unwitnessed and [Report].Insecure
}

// builderPath returns the policyPath for verifying evidence that was just built. It pins
// the oldest of policies, and uses the witnesses of the last.
func builderPath(policies []*attest.Envelope) policyPath {
	return policyPath{trust: Trust{Policy: policies[0]}, ownWitnesses: true}
}

// claimedPolicy is the policy that a statement names, before the statement is verified.
// subject and verb are for messages, as in "the release was opened under".
type claimedPolicy struct {
	policy        attest.Digest
	serial        uint64
	subject, verb string
}

// checkPinnedPolicy verifies the trust's policy, and sets chain, pinned and
// trustedWitnesses. It is the first step of a verification.
func (p *policyPath) checkPinnedPolicy() (string, error) {
	if p.trust.Policy == nil {
		return "", errors.New("no policy is pinned; name a trust file")
	}
	if !p.chainPreloaded {
		var err error
		if p.chain, err = p.trust.pin(); err != nil {
			return "", err
		}
	}
	p.pinned = p.chain.Newest()
	witnessDetail := ""
	p.trustedWitnesses = p.trust.Witnesses
	if !p.trustedWitnesses.IsZero() {
		witnessDetail = fmt.Sprintf("; %d of the verifier's own %d witnesses must have seen the log", p.trustedWitnesses.Quorum, len(p.trustedWitnesses.Keys))
	} else {
		p.trustedWitnesses = p.pinned.Witnesses
		if !p.trustedWitnesses.IsZero() {
			witnessDetail = fmt.Sprintf("; %d of its %d witnesses must have seen the log", p.trustedWitnesses.Quorum, len(p.trustedWitnesses.Keys))
		}
	}
	return fmt.Sprintf("policy %d is pinned and signed by its admins%s", p.pinned.Serial, witnessDetail), nil
}

// ownPolicyEnded reports whether the decision's own policy is older than the pinned policy.
// Such a decision is valid only if it also passes [policyPath.checkAgainstPinned].
func (p *policyPath) ownPolicyEnded() bool { return p.own.Serial < p.pinned.Serial }

// linkPolicies links the pinned policy to the claimed policy, which must be the last of
// policies. It goes forward by the admins' signatures, or backward by predecessor digests.
// It sets p.own, selects the witnesses, and returns p.own and the detail text of the step.
func (p *policyPath) linkPolicies(policies []*attest.Envelope, claimed claimedPolicy) (*policy.Version, string, error) {
	var err error
	var earlier []*attest.Envelope
	if !p.chainPreloaded {
		err = p.extendChain(policies)
		earlier = slices.Concat(p.trust.History, policies)
	}
	// If a policy lacks the admins' signatures, keep err and report it below. Only the
	// chain that was extended backward shows whether the evidence is of another
	// installation.
	if err != nil && !errors.Is(err, policy.ErrNotSigned) {
		return nil, "", err
	}
	// Extend the chain backward only after extending it forward, so that the admins of
	// earlier policies cannot authorize a successor of the pinned policy.
	if p.proof != nil {
		earlier = append(earlier, p.proof.Policies...)
	}
	extendBackward(p.chain, earlier)
	if err != nil {
		return nil, "", p.explainMismatch(policies, err)
	}
	if policies[len(policies)-1].Digest() != claimed.policy {
		return nil, "", fmt.Errorf("the chain does not end with policy %d, which the %s was %s under", claimed.serial, claimed.subject, claimed.verb)
	}
	var found bool
	p.own, found = p.chain.ByDigest(claimed.policy)
	if !found {
		return nil, "", p.unlinkedError(policies, claimed)
	}
	p.selectWitnesses()
	switch {
	case p.own == p.pinned:
		return p.own, fmt.Sprintf("the %s is under the pinned policy", claimed.subject), nil
	case p.ownPolicyEnded():
		return p.own, fmt.Sprintf("leads back from policy %d to policy %d, and each policy names the digest of its predecessor", p.pinned.Serial, p.own.Serial), nil
	}
	return p.own, fmt.Sprintf("leads from policy %d to policy %d, and each new policy is signed by its own admins and by the admins of its predecessor", p.pinned.Serial, p.own.Serial), nil
}

// extendChain checks that policies are well-formed and in ascending order, and adds those
// that are not older than the pinned policy to the chain.
func (p *policyPath) extendChain(policies []*attest.Envelope) error {
	var previousSerial uint64
	for _, e := range policies {
		if e.PayloadType != attest.PolicyType {
			return malformed("the envelope does not contain a policy")
		}
		if err := e.Check(); err != nil {
			return err
		}
		next, err := policy.Parse(e.Payload)
		if err != nil {
			if unread := p.chain.Check(e); errors.Is(unread, policy.ErrUnreadable) {
				return unread // this program cannot read the policy; the evidence is not at fault
			}
			return err
		}
		if next.Serial <= previousSerial {
			return malformed("policy %d is out of order", next.Serial)
		}
		previousSerial = next.Serial
		if next.Serial < p.pinned.Serial {
			continue
		}
		if err := p.chain.Add(e); err != nil {
			return err
		}
	}
	return nil
}

// selectWitnesses sets p.witnesses to the witnesses whose cosignatures the evidence needs,
// and sets the flags unwitnessed and insecure for the report.
func (p *policyPath) selectWitnesses() {
	if p.ownWitnesses {
		p.trustedWitnesses = p.own.Witnesses
	}
	p.witnesses = p.trustedWitnesses
	p.unwitnessed = !p.trustedWitnesses.Independent(p.pinned.Log.Operator, p.own.Log.Operator)
	p.insecure = p.pinned.Insecure || p.own.Insecure
	for _, v := range p.chain.Since(p.pinned.Serial) {
		p.insecure = p.insecure || v.Insecure
	}
	if p.ownPolicyEnded() {
		// Witnesses that were added later cannot vouch for the log as it was before they
		// began, so use the own policy's witnesses.
		p.witnesses, p.unwitnessed = p.own.Witnesses, p.unwitnessed || !p.own.Witnessed()
	}
}

// unlinkedError returns the error for a claimed policy to which the chain does not lead
// back. Either the claimed policy is not an ancestor of the pinned policy, or policies
// between them are missing, which a [Proof] can supply.
func (p *policyPath) unlinkedError(policies []*attest.Envelope, claimed claimedPolicy) error {
	oldest := p.chain.Oldest()
	// The chain reaches back to the serial after the claimed one, or further. No policy
	// is missing in between, so the claimed policy is not an ancestor.
	if oldest.Serial <= claimed.serial+1 {
		return p.explainMismatch(policies, fmt.Errorf("%w: the %s was %s under a policy %d from which the pinned policy %d does not follow",
			policy.ErrStale, claimed.subject, claimed.verb, claimed.serial, p.pinned.Serial))
	}
	hint := ""
	if !p.sharesKeys(policies) {
		hint = "; they have no admin and no log key in common, so the trust file may be of another installation"
	}
	return needsProof("the %s was %s under policy %d, policy %d is pinned, and neither the evidence nor the trust file has the policy before policy %d%s",
		claimed.subject, claimed.verb, claimed.serial, p.pinned.Serial, oldest.Serial, hint)
}

// explainMismatch returns cause, an error about policies that cannot be linked to the
// pinned policy. If they share no key with the trusted policies, it also wraps
// [ErrOtherInstallation].
func (p *policyPath) explainMismatch(policies []*attest.Envelope, cause error) error {
	if p.sharesKeys(policies) {
		return cause
	}
	return fmt.Errorf("%w: their policies have no admin and no log key in common (%w)", ErrOtherInstallation, cause)
}

// sharesKeys reports whether any of policies shares an admin key or the log key with a
// policy in the chain. The result only selects an error message.
func (p *policyPath) sharesKeys(policies []*attest.Envelope) bool {
	keys := func(p *policy.Policy) []attest.VerifierKey { return append(slices.Clone(p.Admins.Keys), p.Log.Key) }
	trusted := map[attest.Digest]bool{}
	for _, v := range p.chain.Since(0) {
		for _, k := range keys(&v.Policy) {
			trusted[k.Fingerprint()] = true
		}
	}
	return slices.ContainsFunc(policies, func(e *attest.Envelope) bool {
		other, err := policy.Parse(e.Payload)
		return err == nil && slices.ContainsFunc(keys(&other), func(k attest.VerifierKey) bool { return trusted[k.Fingerprint()] })
	})
}

// checkWitnessed calls [witnessTime] with the witnesses that the evidence needs.
func (p *policyPath) checkWitnessed(checkpoint []byte) (attest.Time, []translog.Cosignature, error) {
	return witnessTime(p.witnesses, checkpoint)
}

// witnessTime verifies that a quorum of witnesses cosigned checkpoint, and returns the time
// by which they had seen it, with their cosignatures. If there are no witnesses, it
// succeeds and returns zero.
func witnessTime(witnesses policy.Witnesses, checkpoint []byte) (attest.Time, []translog.Cosignature, error) {
	if witnesses.IsZero() {
		return 0, nil, nil
	}
	return translog.WitnessesOf(witnesses).Time(checkpoint)
}

// MaxInclusions is the maximum number of inclusions in a [Proof].
const MaxInclusions = 32

var (
	// ErrNeedsProof reports that evidence was made under an older policy than the pinned
	// one, and that it lacks either the policies between the two, or a [Proof] that the
	// pinned log key and witnesses signed. The evidence may still be genuine, which a fresh
	// proof would show. An error that wraps ErrNeedsProof also wraps [policy.ErrStale].
	ErrNeedsProof = errors.New("a proof is required that the decision was logged before its policy ended")
	// ErrEnded reports that a decision was logged after its policy had ended.
	ErrEnded = errors.New("decided under a policy that had ended")
)

// Proof shows that a decision was logged before its own policy, under which it was made,
// was replaced. It is for a verifier whose trusted (pinned) policy is a later one. The keys
// of the old policy may have been stolen since, but a thief cannot insert an entry into the
// log's past.
type Proof struct {
	// Inclusions holds the same pair of proofs under several checkpoints, newest first,
	// because the log's key and witnesses can change. A verifier uses the first inclusion
	// whose checkpoint was signed by the log key and the witnesses of its trust file.
	Inclusions []Inclusion `json:"inclusions"`
	// Policies holds all policies after the decision's own, oldest first. They link the
	// pinned policy back to the decision's policy if the trust file has no history.
	Policies []*attest.Envelope `json:"policies"`
	// Record is the log entry of the policy that succeeded the decision's own policy.
	Record *attest.Envelope `json:"record"`
}

// Inclusion is a pair of C2SP tlog-proofs under the same checkpoint: one for the decision,
// and one for the entry that ended its policy.
type Inclusion struct {
	Decision string `json:"decision"`
	End      string `json:"end"` // proof of [Proof].Record
}

// NewInclusion pairs the proofs of a decision and of the entry that ended its policy.
func NewInclusion(decision, end translog.Proof) Inclusion {
	return Inclusion{Decision: string(decision.MarshalTLogProof()), End: string(end.MarshalTLogProof())}
}

// check validates the structure and size limits of p. A nil proof is valid.
func (p *Proof) check() error {
	switch {
	case p == nil:
		return nil
	case p.Record == nil || slices.Contains(p.Policies, nil):
		return malformed("proof: record or policy missing")
	case len(p.Policies) < 1 || len(p.Policies) > MaxHistory:
		return malformed("proof: %d policies, 1 to %d allowed", len(p.Policies), MaxHistory)
	case len(p.Inclusions) < 1 || len(p.Inclusions) > MaxInclusions:
		return malformed("proof: %d inclusions, 1 to %d allowed", len(p.Inclusions), MaxInclusions)
	case p.Record.PayloadType != attest.StatementType ||
		slices.ContainsFunc(p.Policies, func(e *attest.Envelope) bool { return e.PayloadType != attest.PolicyType }):
		return malformed("proof: an envelope has the wrong payload type")
	}
	for _, e := range append([]*attest.Envelope{p.Record}, p.Policies...) {
		if err := e.Check(); err != nil {
			return fmt.Errorf("proof: %w", err)
		}
	}
	return nil
}

func (in Inclusion) parse() (decision, end translog.Proof, err error) {
	if decision, err = translog.ParseTLogProof([]byte(in.Decision)); err != nil {
		return decision, end, err
	}
	if end, err = translog.ParseTLogProof([]byte(in.End)); err != nil {
		return decision, end, err
	}
	if !bytes.Equal(decision.Checkpoint, end.Checkpoint) {
		return decision, end, malformed("the decision and the end of its policy are under two checkpoints")
	}
	return decision, end, nil
}

// needsProof returns an error that wraps [ErrNeedsProof] and [policy.ErrStale], with the
// formatted explanation.
func needsProof(format string, args ...any) error {
	return staleError{fmt.Errorf("%w: %s", ErrNeedsProof, fmt.Sprintf(format, args...))}
}

// staleError makes an error also match [policy.ErrStale], by which callers recognize
// outdated evidence.
type staleError struct{ error }

func (e staleError) Unwrap() []error { return []error{e.error, policy.ErrStale} }

// checkProof uses the evidence's [Proof] to verify that the decision was logged before
// its policy ended, and returns a description of what it verified. pinnedErr says why the
// decision does not satisfy the pinned policy, and is reported if there is no proof. The
// first inclusion with a trusted checkpoint decides the result.
func (p *policyPath) checkProof(logged loggedDecision, pinnedErr error) (string, error) {
	if p.proof == nil {
		return "", needsProof("it was decided under policy %d, and under the pinned policy %d %v", p.own.Serial, p.pinned.Serial, pinnedErr)
	}
	for _, in := range p.proof.Inclusions {
		decisionProof, endProof, err := in.parse()
		if err != nil {
			return "", err
		}
		if cosignatures, trusted := p.isTrustedCheckpoint(endProof.Checkpoint); trusted {
			detail, err := p.checkLoggedBeforeEnd(logged, decisionProof, endProof)
			return detail + describeCosigners(cosignatures), err
		}
	}
	return "", needsProof("it was decided under policy %d, and its proof is not signed by the log key and the witnesses of the trust file, with policy %d",
		p.own.Serial, p.pinned.Serial)
}

// isTrustedCheckpoint reports whether the pinned log key and a quorum of the trusted
// witnesses signed checkpoint, and returns the cosignatures.
func (p *policyPath) isTrustedCheckpoint(checkpoint []byte) ([]translog.Cosignature, bool) {
	if _, err := translog.OpenCheckpoint(checkpoint, p.pinned.Log.Key); err != nil {
		return nil, false
	}
	_, cosignatures, err := witnessTime(p.trustedWitnesses, checkpoint)
	return cosignatures, err == nil
}

// checkLoggedBeforeEnd verifies decisionProof and endProof, and checks that the
// decision's entry precedes the entry that ended its policy.
func (p *policyPath) checkLoggedBeforeEnd(logged loggedDecision, decisionProof, endProof translog.Proof) (string, error) {
	leaf, err := logged.decision.Leaf()
	if err != nil {
		return "", err
	}
	if decisionProof.Index != logged.entry {
		return "", fmt.Errorf("the proof is about entry %d, the decision is entry %d", decisionProof.Index, logged.entry)
	}
	checkpoint, err := decisionProof.Verify(leaf, p.pinned.Log.Key)
	if err != nil {
		return "", fmt.Errorf("decision: %w", err)
	}
	// The end must be the entry of the immediate successor, which is the first policy that
	// Since returns. A later policy's entry would also admit decisions that were forged
	// between the entries of those two policies.
	next := p.chain.Since(p.own.Serial)[0]
	if leaf, err = p.recordLeaf(next); err != nil {
		return "", err
	}
	if _, err := endProof.Verify(leaf, p.pinned.Log.Key); err != nil {
		return "", fmt.Errorf("record of policy %d: %w", next.Serial, err)
	}
	if decisionProof.Index >= endProof.Index {
		return "", fmt.Errorf("%w: the decision is entry %d, and policy %d replaced policy %d at entry %d", ErrEnded, decisionProof.Index, next.Serial, p.own.Serial, endProof.Index)
	}
	return fmt.Sprintf("the decision is entry %d, before policy %d replaced policy %d at entry %d of %s, in a tree of %d",
		decisionProof.Index, next.Serial, p.own.Serial, endProof.Index, checkpoint.Origin, checkpoint.Size), nil
}

// recordLeaf returns the log leaf of the proof's record, which must record next, the
// successor of the decision's own policy. The record may be signed by a coordinator of
// the own policy or of any later policy in the chain.
func (p *policyPath) recordLeaf(next *policy.Version) ([]byte, error) {
	e := p.proof.Record
	for _, v := range p.chain.Since(p.own.Serial - 1) {
		record, err := attest.OpenRecord(e, v.CoordinatorKey)
		if err != nil {
			continue // Another policy may have the key that signed the record.
		}
		if record.Kind != attest.RecordPolicy || !slices.Equal(record.Bodies, []attest.Digest{next.Digest}) {
			return nil, fmt.Errorf("the record in the proof is not the record of policy %d, which followed policy %d", next.Serial, p.own.Serial)
		}
		key, err := v.CoordinatorKey(record.Coordinator)
		if err != nil {
			return nil, err
		}
		return translog.Leaf(e, key)
	}
	return nil, fmt.Errorf("the record in the proof is not signed by a coordinator of policies %d to %d", p.own.Serial, p.pinned.Serial)
}
