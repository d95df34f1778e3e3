package query

import (
	"cmp"
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// findBuiltOnce sets d.BuiltOnce to the release's files that only one party has built: a
// single operator voted for them, and they are not in the publisher's claim (the digests of
// its own build). It leaves d.BuiltOnce empty if the request has a claim that cannot be
// read yet.
//
// It verifies nothing, so its result is only suitable for a warning. It does not show that
// the other files are reproduced.
func (d *Release) findBuiltOnce(ctx context.Context, conn *bus.Conn, request attest.Request) {
	operators := map[string]bool{}
	for _, v := range d.Votes {
		if policy.View(v.View) == policy.ViewAgrees {
			operators[v.Operator] = true
		}
	}
	// Only a decided release has artifacts, and two agreeing operators are two builds.
	if len(d.Artifacts) == 0 || len(operators) != 1 {
		return
	}
	var claim *attest.Claim
	if !request.Claim.IsZero() {
		claim = claimOf(ctx, conn, d.Release)
		if claim == nil {
			return
		}
	}
	for _, a := range d.Artifacts {
		if !policy.Reproduced(len(operators), claim, cmp.Or(a.Qualified, a.Name)) {
			d.BuiltOnce = append(d.BuiltOnce, a.Name)
		}
	}
}

// claimOf returns the claim in the evidence of a release, or nil if there is no readable
// evidence yet. The request has only a digest of the claim, which does not tell which files
// are claimed.
func claimOf(ctx context.Context, conn *bus.Conn, release attest.Digest) *attest.Claim {
	reply, err := conn.Status(ctx, bus.StatusRequest{Release: release, Evidence: true})
	if err != nil {
		return nil
	}
	bundle, err := evidence.Parse(reply.Evidence)
	if err != nil {
		return nil
	}
	return bundle.Claim
}
