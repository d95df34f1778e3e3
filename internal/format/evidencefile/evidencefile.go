// Package evidencefile provides one API for the evidence of releases, repository indexes
// and approvals. Evidence is the file with which a user verifies that the signer's decision
// to sign followed the policy and is in the transparency log.
package evidencefile

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/translog"
)

// File is parsed evidence of any kind. Nothing in it is verified.
type File struct {
	// Exactly one of these is set.
	Release  *evidence.Bundle
	Index    *evidence.IndexBundle
	Approved *evidence.ApprovedBundle

	Decision attest.Digest
	Policy   attest.Digest // digest of the policy under which the decision was made
	LogIndex int64         // number of the decision's log entry
	Leaf     []byte        // the decision's entry in the log
}

// Parse reads evidence in canonical form.
func Parse(data []byte) (*File, error) {
	if evidence.IsApproved(data) {
		b, err := evidence.ParseApproved(data)
		if err != nil {
			return nil, err
		}
		f := &File{Approved: b}
		return f, f.locate(b.Decision, b.Policies)
	}
	if evidence.IsIndex(data) {
		b, err := evidence.ParseIndex(data)
		if err != nil {
			return nil, err
		}
		f := &File{Index: b}
		return f, f.locate(b.Decision, b.Policies)
	}
	b, err := evidence.Parse(data)
	if err != nil {
		return nil, err
	}
	f := &File{Release: b}
	return f, f.locate(b.Decision, b.Policies)
}

// locate sets the fields of f that identify the decision and its log entry.
func (f *File) locate(decision *evidence.Sigstore, policies []*attest.Envelope) error {
	if decision.Envelope == nil {
		return fmt.Errorf("parsing evidence: %w: decision missing", attest.ErrMalformed)
	}
	text, err := decision.TLogProof()
	if err != nil {
		return err
	}
	proof, err := translog.ParseTLogProof(text)
	if err != nil {
		return err
	}
	f.Decision = decision.Envelope.Digest()
	f.Policy = policies[len(policies)-1].Digest()
	f.LogIndex = proof.Index
	f.Leaf, err = decision.Leaf()
	return err
}

// Verify verifies the evidence, without checking any file against it. If a release has no
// signatures, Verify accepts its decision even if the log's witnesses saw it too late for
// it to be signed. The error wraps [evidence.ErrNeedsProof] if [File.SetProof] can help.
func (f *File) Verify(t evidence.Trust) error {
	if f.Release == nil {
		return f.VerifyInTime(t)
	}
	_, err := evidence.Reevaluate(f.Release, t)
	return err
}

// VerifyInTime is like [File.Verify], but never accepts a decision that the witnesses saw
// too late. Use it for a decision that is known to have led to a signature.
func (f *File) VerifyInTime(t evidence.Trust) (err error) {
	switch {
	case f.Approved != nil:
		_, err = evidence.VerifyApproved(f.Approved, t)
	case f.Index != nil:
		_, err = evidence.VerifyIndex(f.Index, t)
	default:
		_, err = evidence.Verify(f.Release, t)
	}
	return err
}

// SetProof sets the proof that the decision was logged before its policy ended, and returns
// the encoded evidence. A nil p removes the proof. It verifies nothing.
func (f *File) SetProof(p *evidence.Proof) ([]byte, error) {
	switch {
	case f.Approved != nil:
		f.Approved.Proof = p
		return f.Approved.Encode()
	case f.Index != nil:
		f.Index.Proof = p
		return f.Index.Encode()
	}
	f.Release.Proof = p
	return f.Release.Encode()
}

// ParseProof reads a proof that a coordinator or a dashboard serves on its own.
func ParseProof(data []byte) (*evidence.Proof, error) {
	var p evidence.Proof
	if err := attest.UnmarshalStrict(data, evidence.MaxBundle, &p); err != nil {
		return nil, fmt.Errorf("parsing the proof of a decision: %w", err)
	}
	return &p, nil
}
