package policyedit

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// Newest returns the newest policy that the coordinator has. It verifies each step from the
// pinned policy to that one.
func Newest(ctx context.Context, conn *bus.Conn, pinned *attest.Envelope) (*policy.Version, error) {
	chain, err := policy.Pin(pinned)
	if err != nil {
		return nil, err
	}
	reply, err := conn.Policies(ctx, bus.PolicyRequest{After: chain.Newest().Serial})
	if err != nil {
		return nil, err
	}
	for _, e := range reply.Policies {
		if err := chain.Add(e); err != nil {
			return nil, err
		}
	}
	return chain.Newest(), nil
}
