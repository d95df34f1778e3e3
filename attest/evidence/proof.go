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

// MaxInclusions bounds the checkpoints of a [Proof].
const MaxInclusions = 32

var (
	// ErrNeedsProof says that evidence is from under an earlier policy than the pinned one,
	// and lacks a [Proof] that the pinned log key and witnesses signed. The evidence may be
	// genuine: a new proof tells. Such an error wraps [policy.ErrStale] too.
	ErrNeedsProof = errors.New("a proof is required that the decision was logged before its policy ended")
	// ErrEnded says that a decision was logged after its policy had ended.
	ErrEnded = errors.New("decided under a policy that had ended")
)

// Proof shows to somebody who pinned a later policy that a decision was logged before its
// own policy ended. The keys of that policy may have been stolen since, but a thief cannot
// insert an entry into the past of the log.
type Proof struct {
	// Inclusions are under checkpoints of different log keys or witnesses, newest first. A verifier
	// takes the first inclusion whose checkpoint the log key and witnesses of its trust file signed.
	Inclusions []Inclusion `json:"inclusions"`
	// Policies are all those after the decision's own, oldest first. They lead back from
	// a pinned policy whose trust file has no history.
	Policies []*attest.Envelope `json:"policies"`
	// Record is the log's entry of the policy that followed the decision's own.
	Record *attest.Envelope `json:"record"`
}

// Inclusion is two C2SP tlog-proofs under one checkpoint.
type Inclusion struct {
	Decision string `json:"decision"`
	End      string `json:"end"` // of [Proof].Record
}

// NewInclusion pairs the proofs of a decision and of the entry that ended its policy.
func NewInclusion(decision, end translog.Proof) Inclusion {
	return Inclusion{Decision: string(decision.MarshalTLogProof()), End: string(end.MarshalTLogProof())}
}

// check settles the form of a proof, if there is one.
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

// needsProof says why a proof is needed, and what is wrong with the one there is.
func needsProof(format string, args ...any) error {
	return staleError{fmt.Errorf("%w: %s", ErrNeedsProof, fmt.Sprintf(format, args...))}
}

// staleError is also a [policy.ErrStale], by which earlier callers know old evidence.
type staleError struct{ error }

func (e staleError) Unwrap() []error { return []error{e.error, policy.ErrStale} }

// checkProof verifies that a decision was logged before its policy ended. why says what keeps it
// from counting without that.
func (p *policyPath) checkProof(f loggedDecision, why error) (string, error) {
	if p.proof == nil {
		return "", needsProof("it was decided under policy %d, and under the pinned policy %d %v", p.own.Serial, p.pinned.Serial, why)
	}
	for _, in := range p.proof.Inclusions {
		decision, end, err := in.parse()
		if err != nil {
			return "", err
		}
		if by, trusted := p.isTrustedCheckpoint(end.Checkpoint); trusted {
			detail, err := p.checkLoggedBeforeEnd(f, decision, end)
			return detail + cosigners(by), err
		}
	}
	return "", needsProof("it was decided under policy %d, and its proof is not signed by the log key and the witnesses of the trust file, with policy %d",
		p.own.Serial, p.pinned.Serial)
}

// isTrustedCheckpoint reports whether the pinned log key and the trusted witnesses signed a checkpoint.
func (p *policyPath) isTrustedCheckpoint(checkpoint []byte) ([]translog.Cosignature, bool) {
	if _, err := translog.OpenCheckpoint(checkpoint, p.pinned.Log.Key); err != nil {
		return nil, false
	}
	_, by, err := witnessTime(p.trustedWitnesses, checkpoint)
	return by, err == nil
}

// checkLoggedBeforeEnd verifies the two proofs of an inclusion, and their order.
func (p *policyPath) checkLoggedBeforeEnd(f loggedDecision, decision, end translog.Proof) (string, error) {
	leaf, err := f.decision.Leaf()
	if err != nil {
		return "", err
	}
	if decision.Index != f.entry {
		return "", fmt.Errorf("the proof is about entry %d, the decision is entry %d", decision.Index, f.entry)
	}
	checkpoint, err := decision.Verify(leaf, p.pinned.Log.Key)
	if err != nil {
		return "", fmt.Errorf("decision: %w", err)
	}
	// The entry of any later policy would leave a thief the time until then.
	next := p.chain.Since(p.own.Serial)[0]
	if leaf, err = p.recordLeaf(next); err != nil {
		return "", err
	}
	if _, err := end.Verify(leaf, p.pinned.Log.Key); err != nil {
		return "", fmt.Errorf("record of policy %d: %w", next.Serial, err)
	}
	if decision.Index >= end.Index {
		return "", fmt.Errorf("%w: the decision is entry %d, and policy %d replaced policy %d at entry %d", ErrEnded, decision.Index, next.Serial, p.own.Serial, end.Index)
	}
	return fmt.Sprintf("the decision is entry %d, before policy %d replaced policy %d at entry %d of %s, in a tree of %d",
		decision.Index, next.Serial, p.own.Serial, end.Index, checkpoint.Origin, checkpoint.Size), nil
}

// recordLeaf returns the leaf of the proof's record, which must record the policy next. The record may
// be signed by a coordinator of the policy before next, of next itself, or of a later policy.
func (p *policyPath) recordLeaf(next *policy.Version) ([]byte, error) {
	e := p.proof.Record
	for _, v := range p.chain.Since(p.own.Serial - 1) {
		record, err := attest.OpenRecord(e, v.CoordinatorKey)
		if err != nil {
			continue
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
