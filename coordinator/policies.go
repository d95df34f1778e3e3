package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

// newLogEntry returns the log entry for the statement e, which must be signed with key, a
// P-256 key.
func newLogEntry(e *attest.Envelope, key attest.VerifierKey) (Entry, error) {
	leaf, err := translog.Leaf(e, key)
	if err != nil {
		return Entry{}, err
	}
	body, err := e.Encode()
	if err != nil {
		return Entry{}, err
	}
	return Entry{Leaf: leaf, Bodies: map[attest.Digest][]byte{translog.BodyDigest(e): body}}, nil
}

// newRecordEntry returns a log entry for envelopes that cannot be log leaves themselves,
// because a leaf needs a P-256 signature. The leaf is a record that lists them, signed with
// the coordinator's key (the opening key). The envelopes are attached as further bodies.
func (c *Coordinator) newRecordEntry(kind attest.RecordKind, envelopes ...*attest.Envelope) (Entry, error) {
	r, err := attest.NewRecord(c.key.Name(), kind, envelopes...)
	if err != nil {
		return Entry{}, err
	}
	sealed, err := r.Seal(c.key)
	if err != nil {
		return Entry{}, err
	}
	out, err := newLogEntry(sealed, c.key.VerifierKey)
	if err != nil {
		return Entry{}, err
	}
	for _, e := range envelopes {
		if out.Bodies[e.Digest()], err = e.Encode(); err != nil {
			return Entry{}, err
		}
	}
	return out, nil
}

// RecallPolicies adds the stored policies, given oldest first, to trust. trust ends with
// the pinned policy, the one that the configuration trusts from the start. Any policy of
// the stored chain may be pinned.
//
// If the pinned policy is newer than all stored policies, it must directly follow the
// newest of them, or trust must contain the policies in between. Evidence of earlier
// releases verifies only if each policy names its predecessor.
func RecallPolicies(trust *policy.Chain, stored []*attest.Envelope) error {
	pinned := trust.Newest()
	for _, e := range stored {
		var err error
		// Add verifies the pinned policy and its successors, and also reports a policy
		// whose serial cannot be read. Adopt inserts the policies that are older than the
		// pinned one. Of its errors only ErrOtherChain counts, because an unreadable old
		// policy affects only old releases.
		if head, headErr := policy.ReadHead(e.Payload); headErr != nil || head.Serial >= pinned.Serial {
			err = trust.Add(e)
		} else if _, adoptErr := trust.Adopt(e); errors.Is(adoptErr, policy.ErrOtherChain) {
			err = adoptErr
		}
		if errors.Is(err, policy.ErrUnreadable) {
			return fmt.Errorf("stored policy %s: %w", e.Digest().Short(), err)
		}
		if err != nil {
			return fmt.Errorf("stored policy %s does not fit the pinned policy %d: %w; pin the newest trust.json of this installation, or check database.dsn",
				e.Digest().Short(), pinned.Serial, err)
		}
	}
	// If trust is ahead of a store that is not empty, the first policy that the store
	// lacks must name the newest stored policy as its predecessor.
	if missing := unstored(trust, stored); len(missing) > 0 && len(stored) > 0 {
		if newest := stored[len(stored)-1].Digest(); missing[0].Previous != newest {
			return fmt.Errorf("pinned policy %d does not lead back to the newest stored policy, %s: it is of another installation, or policies between them are missing; "+
				"pin a trust.json that has them, or pin the earlier policy again and submit them in order", pinned.Serial, newest.Short())
		}
	}
	return nil
}

// unstored returns the policies of trust that are newer than all policies in stored.
func unstored(trust *policy.Chain, stored []*attest.Envelope) []*policy.Version {
	if len(stored) == 0 {
		return trust.Since(0)
	}
	head, err := policy.ReadHead(stored[len(stored)-1].Payload)
	if err != nil {
		return nil // refused by [RecallPolicies]
	}
	return trust.Since(head.Serial)
}

// storePinned stores and logs, oldest first, the policies of c.trust that are newer than
// all stored ones. If the store is empty, it skips those that this coordinator may not log.
func (c *Coordinator) storePinned(ctx context.Context) error {
	stored, err := c.store.Policies(ctx, 0)
	if err != nil {
		return err
	}
	if err := RecallPolicies(c.trust, stored); err != nil {
		return err
	}
	for _, v := range unstored(c.trust, stored) {
		switch {
		case c.mayLog(v):
			if err := c.pauseIfRestored(ctx, v); err != nil {
				return err
			}
			if err := c.storePolicy(ctx, v); err != nil {
				return err
			}
		// Skipping v would leave a gap. Only an empty log may begin with a later policy.
		case len(stored) > 0:
			return fmt.Errorf("policy %d is not in the log, and does not name the opening key of this coordinator; "+
				"submit it to a coordinator with the earlier key, or check the setting opening_key", v.Serial)
		}
	}
	return nil
}

// mayLog reports whether readers of the log would accept this coordinator's record of v.
// That requires v or an earlier policy to list the coordinator's opening key.
func (c *Coordinator) mayLog(v *policy.Version) bool {
	return slices.ContainsFunc(c.trust.Since(0), func(p *policy.Version) bool {
		key, err := p.CoordinatorKey(c.key.Name())
		return p.Serial <= v.Serial && err == nil && key.Fingerprint() == c.key.Fingerprint()
	})
}

func (c *Coordinator) storePolicy(ctx context.Context, v *policy.Version) error {
	logged, err := c.newRecordEntry(attest.RecordPolicy, v.Envelope)
	if err != nil {
		return fmt.Errorf("logging policy %d: %w", v.Serial, err)
	}
	err = c.store.AddPolicy(ctx, v.Serial, v.Digest, v.Envelope, logged)
	if errors.Is(err, ErrExists) {
		return nil
	}
	return err
}

// reloadDelay is the time that replies in flight get to arrive before the bus server
// reloads its users, because a reload drops them. One of these is the reply to the
// submitter of the policy.
const reloadDelay = time.Second

// busParties tracks the policy for whose parties the bus has been set up.
type busParties struct {
	// onPolicy is [Config].OnPolicy, and may be nil.
	onPolicy    func(context.Context, *policy.Version) error
	startSerial uint64 // the serial that the bus was started with

	mu       sync.Mutex
	prepared uint64 // the newest serial that the bus has been set up for
}

// refreshPolicies adds the stored policies that are newer than c.trust to it. Call it
// before relying on the newest policy, because the notification about a new policy may not
// have been handled yet.
//
// If a newer version of the program has stored a policy that this version cannot read, the
// error wraps [policy.ErrUnreadable]. In a background loop, that ends [Coordinator.Run] and
// leaves the work to the newer version.
func (c *Coordinator) refreshPolicies(ctx context.Context) error {
	before := c.trust.Newest().Serial
	stored, err := c.store.Policies(ctx, before)
	if err != nil {
		return err
	}
	for _, e := range stored {
		if err := c.trust.Add(e); err != nil {
			return fmt.Errorf("stored policy %s: %w", e.Digest().Short(), err)
		}
	}
	newest := c.trust.Newest()
	c.metrics.policyExpires.Set(float64(newest.Expires))
	if newest.Serial != before {
		c.log.InfoContext(ctx, "policy in force", slog.Any("serial", newest.Serial), slog.Any("policy", newest.Digest))
	}
	return nil
}

// loadPolicies loads new policies, and sets up the bus for the parties of the newest one.
func (c *Coordinator) loadPolicies(ctx context.Context) error {
	if err := c.refreshPolicies(ctx); err != nil {
		return err
	}
	c.parties.mu.Lock()
	defer c.parties.mu.Unlock()
	newest := c.trust.Newest()
	if newest.Serial == c.parties.prepared {
		return nil
	}
	// The bus server already knows the parties of the policy that it was started with.
	if c.parties.onPolicy != nil && newest.Serial != c.parties.startSerial {
		if err := retry.Sleep(ctx, reloadDelay); err != nil {
			return err
		}
		if err := c.parties.onPolicy(ctx, newest); err != nil {
			return fmt.Errorf("applying policy %d to the bus: %w", newest.Serial, err)
		}
	}
	for _, r := range newest.Rebuilders {
		if err := c.bus.EnsureRebuilder(ctx, r.Key.Name()); err != nil {
			return fmt.Errorf("consumers of rebuilder %s: %w", r.Key.Name(), err)
		}
	}
	c.parties.prepared = newest.Serial
	return nil
}

// submitPolicy verifies that e directly follows the newest policy, stores it, and returns
// its digest. A known policy is accepted without a change.
//
// It verifies e on a copy of the chain. The policy must not take effect before it is
// stored, because another replica may store a different successor first.
func (c *Coordinator) submitPolicy(ctx context.Context, e *attest.Envelope) (attest.Digest, error) {
	if err := c.refreshPolicies(ctx); err != nil {
		return attest.Digest{}, err
	}
	if v, known := c.trust.ByDigest(e.Digest()); known {
		return v.Digest, nil
	}
	trial := policy.ChainOf(c.trust.Since(0)...)
	newest := trial.Newest()
	err := trial.Add(e)
	if errors.Is(err, policy.ErrUnreadable) {
		err = fmt.Errorf("nothing has changed; upgrade the coordinators before the policy: %w", err)
	}
	if err != nil {
		return attest.Digest{}, denial(err)
	}
	v := trial.Newest()
	if v.Digest != newest.Digest && v.Previous != newest.Digest {
		// With a gap in the chain, nobody could prove that evidence under the current
		// policy predates that policy's end.
		return attest.Digest{}, bus.Errorf(bus.KindDenied, "policy %d follows policy %s, but policy %d (%s) is in force; submit the policies between them first",
			v.Serial, v.Previous.Short(), newest.Serial, newest.Digest.Short())
	}
	if err := c.storePolicy(ctx, v); err != nil {
		return attest.Digest{}, err
	}
	// The bus is reconfigured later, by the policy loop, so that this reply is sent first.
	return v.Digest, c.refreshPolicies(ctx)
}

// supersededReason returns the reason for a release that expires because newest has
// replaced its policy.
func supersededReason(version, newest *policy.Version) string {
	return fmt.Sprintf("policy %d was superseded by policy %d", version.Serial, newest.Serial)
}
