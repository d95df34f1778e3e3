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

// newLogEntry makes the log entry of a statement signed with a P-256 key.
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

// newRecordEntry makes the log entry of envelopes that are not signed with P-256: a
// record that names them, with them as further bodies.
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

// RecallPolicies adds the stored policies, oldest first, to a chain that ends with the pinned
// one. Any policy of their chain may be pinned. One that is not stored must follow directly on
// the newest that is, or the chain must have those between: evidence of earlier releases
// verifies only while each policy names the one that it ended.
func RecallPolicies(trust *policy.Chain, stored []*attest.Envelope) error {
	pinned := trust.Newest()
	for _, e := range stored {
		var err error
		if head, unread := policy.ReadHead(e.Payload); unread != nil || head.Serial >= pinned.Serial {
			err = trust.Add(e)
		} else if _, misfit := trust.Adopt(e); errors.Is(misfit, policy.ErrOtherChain) {
			err = misfit // an old one that cannot be read concerns old releases only
		}
		if errors.Is(err, policy.ErrUnreadable) {
			return fmt.Errorf("stored policy %s: %w", e.Digest().Short(), err)
		}
		if err != nil {
			return fmt.Errorf("stored policy %s does not fit the pinned policy %d: %w; pin the newest trust.json of this installation, or check database.dsn",
				e.Digest().Short(), pinned.Serial, err)
		}
	}
	if missing := unstored(trust, stored); len(missing) > 0 && len(stored) > 0 {
		if newest := stored[len(stored)-1].Digest(); missing[0].Previous != newest {
			return fmt.Errorf("pinned policy %d does not lead back to the newest stored policy, %s: it is of another installation, or policies between them are missing; "+
				"pin a trust.json that has them, or pin the earlier policy again and submit them in order", pinned.Serial, newest.Short())
		}
	}
	return nil
}

// unstored returns the policies of a chain that are newer than all stored ones.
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

// storePinned stores and logs, in their order, the policies of the pinned file that the store lacks.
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
		case len(stored) > 0: // an empty log begins with a later one
			return fmt.Errorf("policy %d is not in the log, and does not name the opening key of this coordinator; "+
				"submit it to a coordinator with the earlier key, or check the setting opening_key", v.Serial)
		}
	}
	return nil
}

// mayLog reports whether readers of the log accept this coordinator's record of a policy.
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

// reloadDelay is left to answers on their way, the one to who submitted the
// policy among them: a server that reloads its parties loses them.
const reloadDelay = time.Second

// busParties is how far the bus knows the parties of the newest policy.
type busParties struct {
	onPolicy func(context.Context, *policy.Version) error
	first    uint64 // the serial that the bus was started with

	mu       sync.Mutex
	prepared uint64 // the newest serial whose parties the bus knows
}

// refreshPolicies adds policies that another replica stored, or we before a restart.
// Whoever judges by the newest policy calls it first: the notification of a
// policy reaches several loops at the same time, in no order. One that a later
// program stored and this one cannot read is [policy.ErrUnreadable], and ends
// [Coordinator.Run]: what is left to do is for the later one.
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
	now := c.trust.Newest()
	c.metrics.policyExpires.Set(float64(now.Expires))
	if now.Serial != before {
		c.log.InfoContext(ctx, "policy in force", slog.Any("serial", now.Serial), slog.Any("policy", now.Digest))
	}
	return nil
}

// loadPolicies refreshes the policies and prepares the bus for the parties
// that they bring.
func (c *Coordinator) loadPolicies(ctx context.Context) error {
	if err := c.refreshPolicies(ctx); err != nil {
		return err
	}
	c.parties.mu.Lock()
	defer c.parties.mu.Unlock()
	now := c.trust.Newest()
	if now.Serial == c.parties.prepared {
		return nil
	}
	if c.parties.onPolicy != nil && now.Serial != c.parties.first {
		if err := retry.Sleep(ctx, reloadDelay); err != nil {
			return err
		}
		if err := c.parties.onPolicy(ctx, now); err != nil {
			return fmt.Errorf("applying policy %d to the bus: %w", now.Serial, err)
		}
	}
	for _, r := range now.Rebuilders {
		if err := c.bus.EnsureRebuilder(ctx, r.Key.Name()); err != nil {
			return fmt.Errorf("consumers of rebuilder %s: %w", r.Key.Name(), err)
		}
	}
	c.parties.prepared = now.Serial
	return nil
}

// submitPolicy stores a policy that follows from the newest one. It is in
// force once it is stored, not before: another replica may have been first
// with another.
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
		return attest.Digest{}, bus.Errorf(bus.KindDenied, "%v", err)
	}
	v := trial.Newest()
	if v.Digest != newest.Digest && v.Previous != newest.Digest {
		// Evidence under the newest policy could never be shown to be older than its end.
		return attest.Digest{}, bus.Errorf(bus.KindDenied, "policy %d follows policy %s, but policy %d (%s) is in force; submit the policies between them first",
			v.Serial, v.Previous.Short(), newest.Serial, newest.Digest.Short())
	}
	if err := c.storePolicy(ctx, v); err != nil {
		return attest.Digest{}, err
	}
	// The bus learns of it from the loop that the store wakes, after the answer.
	return v.Digest, c.refreshPolicies(ctx)
}

// supersededReason says why nothing is decided under an older policy any more.
func supersededReason(version, newest *policy.Version) string {
	return fmt.Sprintf("policy %d was superseded by policy %d", version.Serial, newest.Serial)
}
