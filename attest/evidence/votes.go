package evidence

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// VotesMediaType is the media type of [Votes].
const VotesMediaType = "application/vnd.reprosign.votes.v1+json"

// Votes holds the rebuilders' signed statements about one release. It is the evidence for a
// release that ended without a decision, and so has no [Bundle].
type Votes struct {
	MediaType  string             `json:"mediaType"`  // always [VotesMediaType]
	Opening    *attest.Envelope   `json:"opening"`    // the coordinator's start of the release; its digest is the release id
	Policies   []*attest.Envelope `json:"policies"`   // oldest first; the last is the release's
	Sets       []attest.Artifacts `json:"sets"`       // the artifact sets that were built
	Statements []*attest.Envelope `json:"statements"` // votes and failure statements
}

// maxStatements is the largest number of statements that a coordinator stores for one
// release: 16 per rebuilder. A decision lists fewer.
const maxStatements = 16 * policy.MaxRebuilders

// Vote is a verified statement of a rebuilder.
type Vote struct {
	attest.Rebuild

	Operator  string
	Artifacts attest.Artifacts // the artifacts that were built; nil for a failure statement
}

// ParseVotes parses the output of [Votes.Encode], and verifies no signature. It accepts at
// most [MaxBundle] bytes.
func ParseVotes(data []byte) (*Votes, error) {
	var v Votes
	if err := attest.UnmarshalStrict(data, MaxBundle, &v); err != nil {
		return nil, fmt.Errorf("parsing votes: %w", err)
	}
	if err := v.check(); err != nil {
		return nil, fmt.Errorf("parsing votes: %w", err)
	}
	return &v, nil
}

// Encode returns the votes in canonical JSON.
func (v *Votes) Encode() ([]byte, error) {
	if err := v.check(); err != nil {
		return nil, fmt.Errorf("encoding votes: %w", err)
	}
	return attest.MarshalCanonical(v)
}

func (v *Votes) check() error {
	switch {
	case v.MediaType != VotesMediaType:
		return malformed("media type %.80q, expected %q", v.MediaType, VotesMediaType)
	case v.Opening == nil || slices.Contains(v.Policies, nil) || slices.Contains(v.Statements, nil):
		return malformed("opening, policy or statement missing")
	case len(v.Policies) < 1 || len(v.Policies) > MaxPolicies:
		return malformed("%d policies, 1 to %d allowed", len(v.Policies), MaxPolicies)
	case len(v.Statements) > maxStatements || len(v.Sets) > len(v.Statements):
		return malformed("%d statements and %d artifact sets", len(v.Statements), len(v.Sets))
	}
	for _, s := range v.Sets {
		if err := s.Check(); err != nil {
			return err
		}
	}
	return nil
}

// Verify checks that each statement is about this release and was signed by the rebuilder
// that it names, with its key in the release's policy. It returns the statements in the
// order of v.Statements.
//
// A chain of policies must link the release's policy to the trusted (pinned) policy in t.
// If the release's policy is older, the pinned policy must still have the keys that signed
// the opening and the statements, because nothing here proves when they were signed. Verify
// does not evaluate the votes, and does not prove that they are complete.
func (v *Votes) Verify(t Trust) ([]Vote, error) {
	if err := v.check(); err != nil {
		return nil, err
	}
	p := policyPath{trust: t}
	if _, err := p.checkPinnedPolicy(); err != nil {
		return nil, err
	}
	claimed, err := attest.ParseOpening(v.Opening.Payload)
	if err != nil {
		return nil, err
	}
	version, _, err := p.linkPolicies(v.Policies, claimedPolicy{claimed.Policy, claimed.PolicySerial, "release", "opened"})
	if errors.Is(err, ErrNeedsProof) { // unlike a bundle, Votes cannot carry a Proof of its age
		return nil, fmt.Errorf("the trusted policy %d does not lead back to policy %d of this release; use a trust file with the earlier policies", p.pinned.Serial, claimed.PolicySerial)
	}
	if err != nil {
		return nil, fmt.Errorf("policy %d of this release does not follow from the trusted policy %d: %w", claimed.PolicySerial, p.pinned.Serial, err)
	}
	if _, err := attest.OpenOpening(v.Opening, p.unretiredKeys("coordinator", (*policy.Policy).CoordinatorKey)); err != nil {
		return nil, fmt.Errorf("opening: %w", err)
	}
	sets := map[attest.Digest]attest.Artifacts{}
	for _, s := range v.Sets {
		digest, err := s.SetDigest()
		if err != nil {
			return nil, err
		}
		sets[digest] = s
	}
	votes := make([]Vote, len(v.Statements))
	for i, e := range v.Statements {
		r, err := attest.OpenRebuild(e, p.unretiredKeys("rebuilder", (*policy.Policy).RebuilderKey))
		if err != nil {
			return nil, fmt.Errorf("statement %s: %w", e.Digest().Short(), err)
		}
		if r.Release != v.Opening.Digest() {
			return nil, fmt.Errorf("statement %s of %s is about another release", e.Digest().Short(), r.Rebuilder)
		}
		votes[i] = Vote{Rebuild: r, Artifacts: sets[r.Set]}
		if r.Outcome == attest.Built && votes[i].Artifacts == nil {
			return nil, fmt.Errorf("statement %s of %s: its list of artifacts is missing", e.Digest().Short(), r.Rebuilder)
		}
		for _, known := range version.Rebuilders {
			if known.Key.Name() == r.Rebuilder {
				votes[i].Operator = known.Operator
			}
		}
	}
	return votes, nil
}

// unretiredKeys returns a function that looks up the keys of a role in the release's
// policy. If that policy has ended, the function fails for a key that the pinned policy has
// removed or replaced.
func (p *policyPath) unretiredKeys(role string, key func(*policy.Policy, string) (attest.VerifierKey, error)) attest.Keys {
	return func(name string) (attest.VerifierKey, error) {
		k, err := key(&p.own.Policy, name)
		if err == nil && p.ownPolicyEnded() && !p.hasSameKey(author{role, name, key}) {
			return k, fmt.Errorf("the key of %s %s is no longer valid in the trusted policy %d; to trust it again, use policy %d as the trust file",
				role, name, p.pinned.Serial, p.own.Serial)
		}
		return k, err
	}
}
