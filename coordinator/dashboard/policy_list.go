package dashboard

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
)

// Policies holds all policies with their admins' signatures.
type Policies struct {
	Schema   string           `json:"schema"`
	Policies []jsontext.Value `json:"policies"` // envelopes, oldest first
}

func (b *Board) allPolicies(r *http.Request) (any, error) {
	envelopes, err := b.reader.Policies(r.Context())
	if err != nil {
		return nil, err
	}
	all := Policies{Schema: "reprosign.policies.v1"}
	for _, e := range slices.Backward(envelopes) {
		data, err := e.Encode()
		if err != nil {
			return nil, err
		}
		all.Policies = append(all.Policies, data)
	}
	return all, nil
}

// policyCache remembers parsed policies by digest: they never change. Only
// digests that the database names are asked for, so nobody can make it grow.
type policyCache struct {
	read func(ctx context.Context) ([]*attest.Envelope, error)

	mu    sync.Mutex
	known map[attest.Digest]*policy.Policy
}

// byDigest returns a policy that a release names.
func (p *policyCache) byDigest(ctx context.Context, digest attest.Digest) (*policy.Policy, error) {
	p.mu.Lock()
	found := p.known[digest]
	p.mu.Unlock()
	if found != nil {
		return found, nil
	}
	envelopes, err := p.read(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range envelopes {
		if e.Digest() == digest {
			return p.parse(e)
		}
	}
	return nil, fmt.Errorf("policy %s: %w", digest.Short(), coordinator.ErrNotFound)
}

// newest returns the policy with the highest serial.
func (p *policyCache) newest(ctx context.Context) (*policy.Policy, error) {
	envelopes, err := p.read(ctx)
	if err != nil {
		return nil, err
	}
	if len(envelopes) == 0 {
		return nil, errNoPolicyYet
	}
	return p.parse(envelopes[0])
}

// parse reads a stored policy, once. Coordinators store none that they cannot
// read: if this program cannot, theirs is a later one.
func (p *policyCache) parse(e *attest.Envelope) (*policy.Policy, error) {
	digest := e.Digest()
	p.mu.Lock()
	defer p.mu.Unlock()
	if found := p.known[digest]; found != nil {
		return found, nil
	}
	parsed, err := policy.Parse(e.Payload)
	if err != nil {
		return nil, fmt.Errorf("%w: stored policy %s: %w", errOutdated, digest.Short(), err)
	}
	if p.known == nil {
		p.known = map[attest.Digest]*policy.Policy{}
	}
	p.known[digest] = &parsed
	return &parsed, nil
}
