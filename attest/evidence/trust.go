package evidence

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// TrustMediaType is the media type of trust files that contain more than a single policy's
// envelope.
const TrustMediaType = "application/vnd.reprosign.trust.v1+json"

// Limits of trust files.
const (
	// MaxTrust bounds a trust file, in bytes.
	MaxTrust = 64 << 20
	// MaxHistory is the maximum number of earlier policies in a trust file, and of later
	// policies in a [Proof]. It allows one policy a day for eleven years.
	MaxHistory = 4096
)

// Trust is the root of trust of a verification: one signed policy that the admins
// distributed, called the pinned policy, and the witnesses of the log. An evidence bundle
// can contain later policies that follow from the pinned policy. A bundle that was made
// under an earlier policy must also satisfy the pinned policy, or have a [Proof] that its
// decision was logged before its policy was replaced.
type Trust struct {
	Policy *attest.Envelope
	// Witnesses, unless zero, replace the pinned policy's witnesses, the parties that must
	// have cosigned the log's checkpoints. The witnesses of later policies never count. A
	// bundle under an earlier policy also needs the cosignatures that its own policy
	// requires.
	Witnesses policy.Witnesses
	// History holds policies before the pinned one, oldest first. Each policy names the
	// digest of its predecessor, so only Policy has to be trusted. The history need not
	// reach back to the first policy.
	History []*attest.Envelope
}

// trustFile is a trust file with earlier policies, or with witnesses of its own.
type trustFile struct {
	MediaType string             `json:"mediaType"`
	Policy    *attest.Envelope   `json:"policy"`
	Previous  []*attest.Envelope `json:"previous,omitempty"`
	Witnesses policy.Witnesses   `json:"witnesses,omitzero"`
}

// ParseTrust reads a trust file (docs/spec/evidence-bundle.md, "Trust"). The file is either the
// envelope of one signed policy, or an object with that envelope, earlier policies and witnesses.
// ParseTrust ignores a line feed at the end, because editors add one.
func ParseTrust(data []byte) (Trust, error) {
	t, err := parseTrust(bytes.TrimSuffix(data, []byte("\n")))
	if err != nil {
		return Trust{}, fmt.Errorf("parsing trust file: %w", err)
	}
	return t, nil
}

func parseTrust(data []byte) (Trust, error) {
	// In canonical JSON, a trustFile begins with its media type. Anything else must be a
	// bare envelope.
	if !bytes.HasPrefix(data, []byte(`{"mediaType":`)) {
		e, err := attest.ParseEnvelope(data)
		if err != nil {
			return Trust{}, err
		}
		t := Trust{Policy: e}
		_, err = t.Chain()
		return t, err
	}
	var f trustFile
	if err := attest.UnmarshalStrict(data, MaxTrust, &f); err != nil {
		return Trust{}, err
	}
	switch {
	case f.MediaType != TrustMediaType:
		return Trust{}, malformed("media type %.80q, expected %q", f.MediaType, TrustMediaType)
	case f.Policy == nil:
		return Trust{}, malformed("policy missing")
	case f.Witnesses.IsZero() && len(f.Previous) == 0:
		return Trust{}, malformed("witnesses missing, and there are no earlier policies; then the file is the policy's envelope alone")
	}
	t := Trust{Policy: f.Policy, Witnesses: f.Witnesses, History: f.Previous}
	_, err := t.Chain()
	return t, err
}

// Encode returns the trust file.
func (t Trust) Encode() ([]byte, error) {
	if _, err := t.Chain(); err != nil {
		return nil, fmt.Errorf("encoding trust file: %w", err)
	}
	if t.Witnesses.IsZero() && len(t.History) == 0 {
		return t.Policy.Encode()
	}
	data, err := attest.MarshalCanonical(trustFile{TrustMediaType, t.Policy, t.History, t.Witnesses})
	if err == nil && len(data) > MaxTrust {
		err = malformed("%d bytes, at most %d allowed", len(data), MaxTrust)
	}
	if err != nil {
		return nil, fmt.Errorf("encoding trust file: %w", err)
	}
	return data, nil
}

// Pinned verifies and returns the pinned policy, and the witnesses in effect: t.Witnesses
// if set, and otherwise the policy's.
func (t Trust) Pinned() (*policy.Version, policy.Witnesses, error) {
	chain, err := t.pin()
	if err != nil {
		return nil, policy.Witnesses{}, err
	}
	pinned := chain.Newest()
	if t.Witnesses.IsZero() {
		return pinned, pinned.Witnesses, nil
	}
	return pinned, t.Witnesses, nil
}

// WithHistory returns a copy of t whose History reaches back as far as possible, up to
// [MaxHistory] policies. It takes the policies from t.History and from candidates. The
// candidates may be in any order and need not be trusted, because only predecessors of
// the pinned policy are kept.
func (t Trust) WithHistory(candidates []*attest.Envelope) (Trust, error) {
	chain, err := t.pin()
	if err != nil {
		return Trust{}, err
	}
	extendBackward(chain, slices.Concat(t.History, candidates))
	versions := chain.Since(0)
	t.History = nil
	// The last version is the pinned policy. Keep up to MaxHistory versions before it.
	for _, v := range versions[max(0, len(versions)-1-MaxHistory) : len(versions)-1] {
		t.History = append(t.History, v.Envelope)
	}
	return t, nil
}

// Chain validates t and returns a new chain of its policies, which ends with the pinned
// policy.
func (t Trust) Chain() (*policy.Chain, error) {
	chain, err := t.pin()
	if err != nil {
		return nil, err
	}
	if len(t.History) > MaxHistory {
		return nil, malformed("%d earlier policies, at most %d allowed", len(t.History), MaxHistory)
	}
	for _, e := range slices.Backward(t.History) {
		if err := chain.Precede(e); err != nil {
			return nil, err
		}
	}
	return chain, nil
}

// extendBackward extends a chain backwards for as long as candidates contains the
// predecessor of the chain's oldest policy. It ignores all other candidates.
func extendBackward(chain *policy.Chain, candidates []*attest.Envelope) {
	if chain.Oldest().Previous.IsZero() {
		return
	}
	byDigest := make(map[attest.Digest][]*attest.Envelope, len(candidates))
	for _, e := range candidates {
		if e != nil {
			d := e.Digest()
			byDigest[d] = append(byDigest[d], e)
		}
	}
	for found := true; found; {
		// The digest covers only the payload, so try each envelope with that digest: a
		// damaged copy must not hide a valid one.
		found = slices.ContainsFunc(byDigest[chain.Oldest().Previous], func(e *attest.Envelope) bool { return chain.Precede(e) == nil })
	}
}

// pin validates t.Policy and t.Witnesses, and returns a chain that contains only that
// policy.
func (t Trust) pin() (*policy.Chain, error) {
	chain, err := policy.Pin(t.Policy)
	if err != nil {
		return nil, err
	}
	if t.Witnesses.IsZero() {
		return chain, nil
	}
	if err := chain.Newest().CheckWitnesses(t.Witnesses); err != nil {
		return nil, err
	}
	return chain, nil
}
