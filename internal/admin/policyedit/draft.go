// Package policyedit implements how admins write, change and sign policies.
//
// A policy that is not yet in force is a [Draft]: YAML at first, then an envelope that
// collects signatures. [Template] writes the first policy. A [Proposal] creates each later
// policy from the policy in force and a [Change], signs it, and submits it when enough
// admins have signed.
package policyedit

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// Draft is a policy as it is in a file: in YAML, or in an envelope with the signatures that it
// has so far.
type Draft struct {
	policy.Policy

	Envelope *attest.Envelope   // nil while it is YAML
	History  []*attest.Envelope // the policies before it, oldest first, if the file is a trust file
}

// Read reads the policy in the file at path, which is YAML, a signed envelope, or a trust
// file (a policy with its predecessors). For a trust file it returns the newest policy. It
// does not verify the policy's signatures.
func Read(path string) (Draft, error) {
	data, err := userfile.ReadText(path, evidence.MaxTrust)
	if err != nil {
		return Draft{}, err
	}
	d, err := parse(data)
	if err != nil {
		return Draft{}, fmt.Errorf("%s: %w", path, err)
	}
	return d, nil
}

func parse(data []byte) (Draft, error) {
	if isYAML(data) {
		p, err := policy.ParseYAML(data)
		return Draft{Policy: p}, savedtext.Explain(err, data)
	}
	data, err := userfile.CanonicalJSON(data)
	if err != nil {
		return Draft{}, err
	}
	var t evidence.Trust
	// Canonical JSON sorts its members, so a trust file begins with mediaType.
	if bytes.HasPrefix(data, []byte(`{"mediaType":`)) {
		t, err = evidence.ParseTrust(data)
	} else {
		t.Policy, err = attest.ParseEnvelope(data)
	}
	if err != nil {
		return Draft{}, err
	}
	if t.Policy.PayloadType != attest.PolicyType {
		return Draft{}, errors.New("the envelope does not contain a policy")
	}
	p, err := policy.Parse(t.Policy.Payload)
	return Draft{p, t.Policy, t.History}, err
}

// isYAML reports whether data is meant as an unsigned draft. A signed statement that has
// lost its beginning is not: it has a payloadType, but not the key that every draft has.
func isYAML(data []byte) bool {
	isSigned := bytes.Contains(data, []byte("payloadType")) && !bytes.Contains(data, []byte("admins:"))
	return !isSigned && !bytes.HasPrefix(bytes.TrimSpace(data), []byte("{"))
}

// ReadSigned reads the policy at path, and verifies that enough of its own admins have
// signed it. flag is the command-line flag that named the file, for error messages.
func ReadSigned(path, flag string) (*policy.Version, error) {
	var p Proposal
	err := p.ReadCurrent(path, flag)
	return p.Current, err
}

// ReadCurrent is like [ReadSigned], but stores the policy in p.Current. If the file is a
// trust file, it stores the earlier policies in p.Earlier.
func (p *Proposal) ReadCurrent(path, flag string) error {
	d, err := Read(path)
	if err != nil {
		return err
	}
	if d.Envelope == nil {
		return failure.Advise(failure.Usagef("%s: %s is not signed", flag, path), "use reprosign policy sign")
	}
	chain, err := policy.Pin(d.Envelope)
	if err != nil {
		return failure.Advise(fmt.Errorf("%s: %w", path, err), "reprosign policy check %s shows whose signatures are missing", path)
	}
	p.Current = chain.Newest()
	p.Earlier = d.History
	return nil
}

// readPrevious reads the signed policy that d follows. It returns nil if path is empty.
func (d Draft) readPrevious(path string) (*Draft, error) {
	if path == "" {
		return nil, nil
	}
	before, err := Read(path)
	if err != nil {
		return nil, err
	}
	if before.Envelope == nil {
		return nil, failure.Usagef("--previous must be a signed policy, not YAML")
	}
	if err := d.checkFollows(before.Serial, before.Envelope.Digest()); err != nil {
		return nil, err
	}
	return &before, nil
}

// checkFollows returns an error if d cannot come after the policy with this serial and
// digest. The digest can be compared only if d's serial is the very next one.
func (d Draft) checkFollows(serial uint64, digest attest.Digest) error {
	if d.Serial <= serial {
		return fmt.Errorf("policy %d cannot follow policy %d: serials must increase", d.Serial, serial)
	}
	if d.Serial == serial+1 && d.Previous != digest {
		return failure.Advise(fmt.Errorf("policy %d does not name policy %d as the one before", d.Serial, serial), "set previous to %v", digest)
	}
	return nil
}

// Content returns the content of the draft's file: its envelope, or YAML if it is not signed.
func (d Draft) Content() ([]byte, error) {
	if d.Envelope == nil {
		return d.YAML()
	}
	data, err := d.Envelope.Encode()
	return append(data, '\n'), err
}
