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
