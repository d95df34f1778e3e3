package sequencer

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
)

// rule holds the newest policy's settings for the log: the key that signs checkpoints, and
// the witnesses that must cosign a checkpoint before it is published.
type rule struct {
	key      attest.SigningKey
	set      translog.Witnesses
	urls     map[string]string // witness URLs by name; "" for a witness without an address
	interval time.Duration     // minimum time between two requests for cosignatures
}

func (r rule) witnessed() bool { return r.set.Quorum > 0 }

// rule returns the rule of the newest policy, and switches to that policy's log key if
// necessary. It first loads new policies from the store, because the entry of a policy that
// changes the log key must not be published under a checkpoint of the old key. The caller
// holds s.mu.
func (s *Sequencer) rule(ctx context.Context) (rule, error) {
	if s.trust == nil {
		return rule{key: s.key}, nil
	}
	stored, err := s.store.Policies(ctx, s.trust.Newest().Serial)
	if err != nil {
		return rule{}, err
	}
	for _, e := range stored {
		if err := s.trust.Add(e); err != nil {
			return rule{}, fmt.Errorf("stored policy %s: %w", e.Digest().Short(), err)
		}
	}
	newest := s.trust.Newest()
	if newest.Log.Key.String() != s.key.String() {
		if s.keyOf == nil {
			return rule{}, fmt.Errorf("policy %d names a log key that this coordinator does not have", newest.Serial)
		}
		key, err := s.keyOf(newest.Log.Key)
		if err != nil {
			return rule{}, fmt.Errorf("log key of policy %d: %w", newest.Serial, err)
		}
		if err := checkKey(key); err != nil {
			return rule{}, err
		}
		// The new log's witnesses may know a larger tree than the database has, so they
		// must be asked again.
		s.key, s.sizeConfirmed = key, false
	}
	r := rule{key: s.key, set: translog.WitnessesOf(newest.Witnesses), urls: map[string]string{}, interval: newest.CheckpointInterval.Duration()}
	for _, w := range newest.Witnesses.Keys {
		r.urls[w.Key.Name()] = cmp.Or(s.endpoints[w.Key.Name()], w.URL)
	}
	return r, nil
}

// openStored verifies and parses a checkpoint from the database. The checkpoint may be
// signed with the log key of an earlier policy, even one that is older than the first
// policy in s.trust. So openStored also accepts the keys of the unverified policies in the
// database, which is sufficient for a checkpoint from the same database. If no key fits,
// the error wraps [coordinator.ErrForked].
func (s *Sequencer) openStored(ctx context.Context, note []byte) (translog.Checkpoint, error) {
	c, err := translog.OpenCheckpoint(note, s.key.VerifierKey)
	// Build this error now, while err still says why the current key does not fit.
	errUnknownKey := fmt.Errorf("%w: newest checkpoint: %w", coordinator.ErrForked, err)
	switch {
	case err == nil:
		return c, nil
	case s.trust == nil:
		return translog.Checkpoint{}, errUnknownKey
	}
	stored, err := s.store.Policies(ctx, 0)
	if err != nil {
		return translog.Checkpoint{}, err
	}
	for _, v := range s.trust.Since(0) {
		stored = append(stored, v.Envelope)
	}
	for _, e := range stored {
		p, parseErr := policy.Parse(e.Payload)
		if parseErr != nil {
			continue
		}
		if c, err := translog.OpenCheckpoint(note, p.Log.Key); err == nil {
			return c, nil
		}
	}
	return translog.Checkpoint{}, errUnknownKey
}

// newSeen returns the [coordinator.Seen] for note, a signed checkpoint. at is when a quorum
// of witnesses had cosigned it. The store uses the result to confirm the decisions that
// this checkpoint is the first to cover.
func (s *Sequencer) newSeen(note []byte, at attest.Time) coordinator.Seen {
	// Cache each policy that accepts the checkpoint, so that its signatures are not
	// verified again for each decision.
	verified := map[attest.Digest]bool{}
	cosigned := func(v *policy.Version) bool {
		verified[v.Digest] = verified[v.Digest] || accepted(note, v)
		return verified[v.Digest]
	}
	return coordinator.Seen{At: at, Confirm: func(c coordinator.Case, d attest.Decision, seen policy.Seen) error {
		return s.confirm(c, d, seen, cosigned)
	}}
}

// confirm checks that the witnesses cosigned the decision d in time, under the policy of
// its release c. cosigned reports whether the checkpoint satisfies a policy. An error that
// wraps [policy.ErrTooLate] makes the release expire.
func (s *Sequencer) confirm(c coordinator.Case, d attest.Decision, seen policy.Seen, cosigned func(*policy.Version) bool) error {
	version, known := s.trust.ByDigest(c.Opening.Policy)
	if !known {
		// The policy is older than the first policy in s.trust. The release's next attempt
		// uses a newer one.
		return fmt.Errorf("%w: policy %d of the release is no longer known", policy.ErrTooLate, c.Opening.PolicySerial)
	}
	if version.Witnesses.IsZero() {
		return nil
	}
	if !cosigned(version) {
		// The signer would never accept this decision. The next attempt uses the new
		// policy.
		return fmt.Errorf("%w: the witnesses or the log key of policy %d were replaced before the decision was cosigned", policy.ErrTooLate, version.Serial)
	}
	c.Policy = version
	return policy.Confirm(c.Case, d, seen)
}
