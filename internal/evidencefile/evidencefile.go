// Package evidencefile treats the evidence of a release, a repository index and an approval alike,
// to add the proof that a decision was logged before its policy ended.
package evidencefile

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/translog"
)

// File is parsed evidence of any kind. Nothing in it is verified.
type File struct {
	Policy   attest.Digest // of the decision
	LogIndex int64         // of the decision
	Leaf     []byte        // the decision's entry in the log

	proof  **evidence.Proof
	encode func() ([]byte, error)
	verify func(evidence.Trust) error
}

// Parse reads evidence in canonical form.
func Parse(data []byte) (*File, error) {
	if evidence.IsApproved(data) {
		b, err := evidence.ParseApproved(data)
		if err != nil {
			return nil, err
		}
		f := &File{proof: &b.Proof, encode: b.Encode, verify: func(t evidence.Trust) error { return errorOf(evidence.VerifyApproved(b, t)) }}
		return f, f.locate(b.Decision, b.Policies)
	}
	if evidence.IsIndex(data) {
		b, err := evidence.ParseIndex(data)
		if err != nil {
			return nil, err
		}
		f := &File{proof: &b.Proof, encode: b.Encode, verify: func(t evidence.Trust) error { return errorOf(evidence.VerifyIndex(b, t)) }}
		return f, f.locate(b.Decision, b.Policies)
	}
	b, err := evidence.Parse(data)
	if err != nil {
		return nil, err
	}
	f := &File{proof: &b.Proof, encode: b.Encode, verify: func(t evidence.Trust) error { return errorOf(evidence.Reevaluate(b, t)) }}
	return f, f.locate(b.Decision, b.Policies)
}

func errorOf[T any](_ T, err error) error { return err }

func (f *File) locate(decision *evidence.Sigstore, policies []*attest.Envelope) error {
	text, err := decision.TLogProof()
	if err != nil {
		return err
	}
	proof, err := translog.ParseTLogProof(text)
	if err != nil {
		return err
	}
	f.Policy, f.LogIndex = policies[len(policies)-1].Digest(), proof.Index
	f.Leaf, err = decision.Leaf()
	return err
}

// Verify verifies the evidence, but no file against it. The error wraps [evidence.ErrNeedsProof] if
// [File.SetProof] can help.
func (f *File) Verify(t evidence.Trust) error { return f.verify(t) }

// SetProof adds or replaces the proof, and returns the evidence with it. It verifies nothing.
func (f *File) SetProof(p *evidence.Proof) ([]byte, error) {
	*f.proof = p
	return f.encode()
}

// ParseProof reads a proof that a coordinator or a dashboard serves on its own.
func ParseProof(data []byte) (*evidence.Proof, error) {
	var p evidence.Proof
	if err := attest.UnmarshalStrict(data, evidence.MaxBundle, &p); err != nil {
		return nil, fmt.Errorf("parsing the proof of a decision: %w", err)
	}
	return &p, nil
}
