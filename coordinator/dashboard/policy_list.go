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
	Policies []jsontext.Value `json:"policies"` // signed envelopes, oldest first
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

// policyCache caches parsed policies by digest; a policy never changes. It holds only
// policies from the database, so clients cannot make it grow. It is safe for concurrent
// use.
type policyCache struct {
	// read returns all stored policies, newest first.
	read func(ctx context.Context) ([]*attest.Envelope, error)

	mu    sync.Mutex
	known map[attest.Digest]*policy.Policy
}

// byDigest returns the stored policy with the given digest. The error wraps
// [coordinator.ErrNotFound] if there is none.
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

// newest returns the policy with the highest serial, or errNoPolicyYet if there is none.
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

// parse parses the stored policy e, and caches the result. Coordinators store only policies
// that they can parse, so parse takes a failure to mean that this program is older than
// they are. The error wraps errOutdated.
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
