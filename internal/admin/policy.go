package admin

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/logkey"
	"github.com/reprosign/reprosign/internal/setup/policyedit"
)

// SubmitPolicy submits the signed policy in a file in the name of a publisher, and returns it
// when the coordinator has accepted it. It refuses a policy that changes the log's key, because
// that takes the steps of package logkey.
func (c Client) SubmitPolicy(ctx context.Context, file, publisher string) (*policy.Version, error) {
	p, err := policyedit.ReadSigned(file, "--policy")
	if err != nil {
		return nil, err
	}
	conn, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	changesKey, err := logkey.ChangedBy(ctx, conn, p.Policy)
	if err != nil {
		return nil, err
	}
	if changesKey {
		return nil, failure.Advise(failure.Usagef("policy %d changes the log's key: what is decided and not signed would be lost", p.Serial),
			"use reprosign log switch --next %s", file)
	}
	accepted, err := conn.SubmitPolicy(ctx, publisher, p.Envelope)
	switch {
	case bus.KindOf(err) == bus.KindUnavailable:
		return nil, failure.Advise(err, "it is safe to submit the same policy again")
	case err != nil:
		return nil, err
	case accepted != p.Digest:
		return nil, fmt.Errorf("the coordinator accepted policy %v, expected %v", accepted, p.Digest)
	}
	return p, nil
}
