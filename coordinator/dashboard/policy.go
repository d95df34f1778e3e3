package dashboard

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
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

// PolicyPage holds the contents of the page about a policy.
type PolicyPage struct {
	Schema   string        `json:"schema"`
	Serial   uint64        `json:"serial"`
	Newest   uint64        `json:"newest"` // serial of the newest policy
	Digest   attest.Digest `json:"digest"`
	Issued   attest.Time   `json:"issued"`
	Expires  attest.Time   `json:"expires"`
	Insecure bool          `json:"insecure"`
	Level    *policy.Level `json:"level,omitzero"` // what the policy signs and which safeguards it lacks; nil unless Insecure
	// the policy's rules in plain English
	Sentences []string `json:"sentences"`
	// Changes lists the differences from the previous policy, if that is stored.
	Changes []policydiff.Change `json:"changes,omitzero"`

	// These are the serials of the neighboring policies, or 0. Serials may be skipped, as
	// after a restore from a backup.
	previous, following uint64
}

func (b *Board) policy(r *http.Request) (any, error) {
	serial, err := strconv.ParseUint(r.PathValue("serial"), 10, 64)
	if err != nil {
		return nil, badRequest("A policy's number is a whole number.")
	}
	envelopes, err := b.reader.Policies(r.Context())
	if err != nil {
		return nil, err
	}
	var found, previous *policy.Policy
	page := PolicyPage{Schema: "reprosign.policy.v1"}
	for _, e := range envelopes { // newest first
		p, err := b.policies.parse(e)
		if err != nil {
			return nil, err
		}
		page.Newest = max(page.Newest, p.Serial)
		switch {
		case p.Serial == serial:
			found, page.Digest = p, e.Digest()
		case found == nil:
			page.following = p.Serial
		case previous == nil:
			previous = p
			page.previous = p.Serial
		}
	}
	if found == nil {
		return nil, errNoPolicy
	}
	page.Serial = found.Serial
	page.Issued = found.Issued
	page.Expires = found.Expires
	page.Insecure = found.Insecure
	page.Level = ifInsecure(found, policy.LevelOf(found))
	page.Sentences = found.Sentences()
	if previous != nil {
		page.Changes = policydiff.Compare(previous, found)
	}
	return page, nil
}

var errNoPolicy = &problem{http.StatusNotFound, "No such policy", "There is no policy with this number here. The page about the log names the newest policy."}

// errNoPolicyYet is the error of an installation that has no policy yet.
var errNoPolicyYet = &problem{
	http.StatusNotFound, "Nothing to show yet",
	"This installation has no policy yet. Releases can be opened once its admins have signed one and the coordinator has loaded it.",
}

// Previous returns the number of the policy before this one, 0 if it is the first.
func (p PolicyPage) Previous() uint64 { return p.previous }

// Following returns the number of the next policy, 0 if this is the newest.
func (p PolicyPage) Following() uint64 { return p.following }

// Nested reports whether sentence is indented, which means that it continues the
// description of a suite or an archive.
func (PolicyPage) Nested(sentence string) bool { return sentence[:1] == " " }
