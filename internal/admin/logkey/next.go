package logkey

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/monitor"
)

// Rotate returns the unsigned next policy, which renews newest and changes the log's key to
// key. The name of key must be the log's origin (the log's name).
//
// newest must be in force, and the log's checkpoint must have the signatures that newest
// requires.
func Rotate(ctx context.Context, log monitor.Source, newest *policy.Version, key attest.VerifierKey) (policy.Policy, error) {
	return nextPolicy(ctx, log, newest, key, false)
}

// End is like [Rotate], but ends the log, so that a next log with another origin continues
// it. The name of key is that origin, and must differ from the origin of every earlier
// policy.
func End(ctx context.Context, log monitor.Source, newest *policy.Version, key attest.VerifierKey) (policy.Policy, error) {
	return nextPolicy(ctx, log, newest, key, true)
}

// nextPolicy implements [End] if ends is true, and [Rotate] otherwise.
func nextPolicy(ctx context.Context, log monitor.Source, newest *policy.Version, key attest.VerifierKey, ends bool) (policy.Policy, error) {
	s := newSite(log)
	if err := s.checkInForce(ctx, newest); err != nil {
		return policy.Policy{}, err
	}
	if _, err := s.checkpoint(ctx, newest); err != nil {
		return policy.Policy{}, err
	}
	chain, err := s.Chain(ctx, newest.Envelope)
	if err != nil {
		return policy.Policy{}, fmt.Errorf("policies before policy %d: %w", newest.Serial, err)
	}
	return withKey(chain, key, ends, attest.At(time.Now()))
}

// withKey returns a renewal of the newest policy in chain, with key as the log's key. ends
// is true if the origin changes too. It rejects a key or an origin that was used before, a
// mistake that would otherwise show only after all admins have signed.
func withKey(chain *policy.Chain, key attest.VerifierKey, ends bool, now attest.Time) (policy.Policy, error) {
	newest := chain.Newest()
	p := newest.Policy
	sameOrigin := key.Name() == p.Log.Origin
	switch {
	case now >= p.Expires:
		return p, failure.Advise(failure.Usagef("policy %d expired at %v: what is logged under it cannot be signed any more", p.Serial, p.Expires),
			"renew the policy first, wait until all releases are signed, and then change the log")
	case !ends && !sameOrigin:
		return p, failure.Advise(failure.Usagef("--key: the key is named %q, the log %q", key.Name(), p.Log.Origin),
			"to give this log another key: reprosign keygen --role log --name %s; to end it and open %s: reprosign log end", p.Log.Origin, key.Name())
	case ends && sameOrigin:
		return p, failure.Advise(failure.Usagef("--key: the key is named %q, like the log that you are ending", key.Name()),
			"the next log needs a name of its own; to give this log another key: reprosign log rotate")
	}
	for _, v := range chain.Since(0) {
		if v.Log.Key.Fingerprint() == key.Fingerprint() {
			return p, failure.Advise(failure.Usagef("--key: the log signed with this key under policy %d", v.Serial),
				"create a new key with reprosign keygen --role log")
		}
		if ends && v.Log.Origin == key.Name() {
			return p, failure.Advise(failure.Usagef("--key: %s was the log of policy %d, and has ended", key.Name(), v.Serial),
				"the next log needs a name that no log had before")
		}
	}
	validity := newest.Expires - newest.Issued
	p, err := policyedit.Renew(newest, now, now+validity)
	if err != nil {
		return p, err
	}
	p.Log.Key = key
	p.Log.Origin = key.Name()
	if err := p.Check(); err != nil {
		return p, failure.Usagef("--key: %w", err)
	}
	return p, nil
}
