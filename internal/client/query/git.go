package query

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// DescribeFully is [Describe] with the mark of an insecure policy, and the tag and the commit of
// a release from Git. Like the rest, they are the coordinator's word.
func DescribeFully(ctx context.Context, conn *bus.Conn, status *bus.ReleaseStatus) (*Release, error) {
	d := Describe(status)
	rules, err := policyOf(ctx, conn, status)
	if err != nil {
		return nil, err
	}
	d.Insecure = rules != nil && rules.Insecure
	reply, err := conn.Status(ctx, bus.StatusRequest{Release: status.Release, Task: true})
	switch {
	case bus.KindOf(err) == bus.KindInvalid: // an older coordinator does not know the question
		return d, nil
	case err != nil:
		return nil, err
	case reply.Task == nil || reply.Task.Request == nil:
		return d, nil
	}
	request, err := attest.ParseRequest(reply.Task.Request.Payload)
	if err != nil {
		return nil, err
	}
	if request.Recipe.Backend == attest.GitBackend {
		d.Git = evidence.GitOf(rules, request)
	}
	return d, nil
}

// policyOf returns the policy of a release, or nil if this program cannot read it.
func policyOf(ctx context.Context, conn *bus.Conn, status *bus.ReleaseStatus) (*policy.Policy, error) {
	reply, err := conn.Policies(ctx, bus.PolicyRequest{After: status.PolicySerial - 1})
	for _, e := range reply.Policies {
		if e.Digest() != status.Policy {
			continue
		}
		if p, err := policy.Parse(e.Payload); err == nil {
			return &p, nil
		}
	}
	return nil, err
}
