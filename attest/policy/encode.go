package policy

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// Parse decodes and validates the payload of a signed policy, which must be canonical JSON.
// It verifies no signature.
func Parse(payload []byte) (Policy, error) {
	// The format is checked first, because a policy of a later format may break any other rule.
	h, err := ReadHead(payload)
	if err == nil && h.Format > KnownFormat() {
		return Policy{}, fmt.Errorf("parsing policy: %w", malformed("policy %d %s", h.Serial, whyUnreadable(payload, h, nil)))
	}
	var s signedPolicy
	if err := attest.UnmarshalStrict(payload, MaxPolicy, &s); err != nil {
		return Policy{}, fmt.Errorf("parsing policy: %w", err)
	}
	// The stated format must be the one that Encode would write for this content.
	if s.Format != s.Policy.signed().Format {
		return Policy{}, fmt.Errorf("parsing policy: %w", malformed("format %d, its members are of format %d; format 1 is not written", s.Format, s.Policy.Format()))
	}
	if err := s.Check(); err != nil {
		return Policy{}, fmt.Errorf("parsing %w", err)
	}
	return s.Policy, nil
}

// Encode returns the canonical JSON of a valid policy.
func (p Policy) Encode() ([]byte, error) {
	if err := p.Check(); err != nil {
		return nil, err
	}
	data, err := attest.MarshalCanonical(p.signed())
	if err != nil {
		return nil, err
	}
	if len(data) > MaxPolicy {
		return nil, fmt.Errorf("policy: %w", malformed("%d bytes, at most %d allowed", len(data), MaxPolicy))
	}
	return data, nil
}

// Seal encodes the policy and returns an envelope that is signed with key. Further admins
// add their signatures with [attest.Envelope.AddSignature]. Seal does not check that key
// belongs to an admin; [Chain.Add] decides whose signatures count.
func (p Policy) Seal(key attest.SigningKey) (*attest.Envelope, error) {
	payload, err := p.Encode()
	if err != nil {
		return nil, fmt.Errorf("sealing %w", err)
	}
	e, err := attest.Seal(attest.PolicyType, payload, key)
	if err != nil {
		return nil, fmt.Errorf("sealing policy: %w", err)
	}
	return e, nil
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", attest.ErrMalformed, fmt.Errorf(format, args...))
}

// clip shortens a text from untrusted input, so that the text cannot fill a log line.
func clip(s string) string {
	const most = 80
	if len(s) > most {
		return s[:most] + "…"
	}
	return s
}
