package policyedit

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// PartiesDiffer reports whether a and b list different names or NATS keys for the parties
// on the message bus. A different order counts as a difference.
func PartiesDiffer(a, b policy.Policy) bool { return !slices.Equal(parties(a), parties(b)) }

// DismissedSigners returns the names of the signers in oldPolicy that newPolicy removes, or
// whose keys it declares stolen.
func DismissedSigners(oldPolicy, newPolicy policy.Policy) (names []string) {
	for _, s := range oldPolicy.Signers {
		// MaxInt64 matches a declaration that takes effect at any log entry.
		_, stolen := newPolicy.StolenAt(s.Key, math.MaxInt64)
		stays := slices.ContainsFunc(newPolicy.Signers, func(other policy.Party) bool { return other.Key.Name() == s.Key.Name() })
		if stolen || !stays {
			names = append(names, s.Key.Name())
		}
	}
	return names
}

// parties returns the name and the NATS public key of each party that may connect to the
// bus.
func parties(p policy.Policy) (all [][2]string) {
	for _, c := range p.Coordinators {
		all = append(all, [2]string{c.Key.Name(), c.NATS})
	}
	for _, s := range p.Signers {
		all = append(all, [2]string{s.Key.Name(), s.NATS})
	}
	for _, r := range p.Rebuilders {
		all = append(all, [2]string{r.Key.Name(), r.NATS})
	}
	for _, b := range p.Publishers {
		all = append(all, [2]string{b.Key.Name(), b.NATS})
	}
	for _, m := range p.Monitors {
		all = append(all, [2]string{m.Name, m.NATS})
	}
	return all
}

// Newest returns the coordinator's newest policy. It verifies the chain from pinned to that
// policy.
func Newest(ctx context.Context, conn *bus.Conn, pinned *attest.Envelope) (*policy.Version, error) {
	chain, err := policy.Pin(pinned)
	if err != nil {
		return nil, err
	}
	serial := chain.Newest().Serial
	reply, err := conn.Policies(ctx, bus.PolicyRequest{After: serial - 1}) // include the pinned serial, to detect a different chain
	if err != nil {
		return nil, err
	}
	for _, e := range reply.Policies {
		err := chain.Add(e)
		if errors.Is(err, policy.ErrNotSigned) || errors.Is(err, policy.ErrTwoPolicies) || errors.Is(err, policy.ErrBroken) {
			err = failure.Advise(fmt.Errorf("the coordinator's policies do not follow from the trusted policy %d: %w", serial, err),
				"check that the setting trust names a policy of this installation; the admins have its newest trust.json")
		}
		if err != nil {
			return nil, err
		}
	}
	return chain.Newest(), nil
}
