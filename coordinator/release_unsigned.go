package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
)

// UnsignedAfter is how long a decision may be in the published log before its evidence is
// published without signatures. Normally a release is signed, and gets its evidence, within
// seconds. By default, monitors wait longer than this before they raise an alarm, to allow
// for outages.
const UnsignedAfter = 5 * time.Minute

// Limits on publishing evidence without signatures.
const (
	// unsignedBatch is the number of decisions that are leased together.
	unsignedBatch = 16
	// unsignedLease is the length of the lease. It is also the delay before a retry if a
	// bundle could not be built, for example because the decision's policy was not loaded
	// yet.
	unsignedLease = time.Minute
)

// Unsigned is a decision in the published log that has no evidence yet, because it has led
// to no signature. For example, its release was withdrawn, it was logged too late, or the
// signer is unavailable.
type Unsigned struct {
	Release   attest.Digest
	Opening   *attest.Envelope
	Request   *attest.Envelope
	Decision  *attest.Envelope
	Artifacts attest.Artifacts
	LogIndex  int64 // where the decision is in the log
}

// publishUnsigned publishes the evidence of decisions that led to no signature.
func (c *Coordinator) publishUnsigned(ctx context.Context) error {
	for {
		claimed, err := c.store.ClaimUnsigned(ctx, c.unsignedAfter, unsignedBatch, unsignedLease)
		if err != nil || len(claimed) == 0 {
			return err
		}
		for _, u := range claimed {
			err := c.publishUnsignedEvidence(ctx, u)
			switch {
			case errors.Is(err, ErrUnavailable) || ctx.Err() != nil:
				return err
			case err != nil:
				c.metrics.failures.WithLabelValues(string(TopicUnsigned)).Inc()
				c.log.WarnContext(ctx, "building the evidence failed, retrying when the lease ends", slog.Any("release", u.Release), slog.Any("reason", err))
			default:
				c.log.InfoContext(ctx, "evidence published without signatures", slog.Any("release", u.Release))
			}
		}
	}
}

func (c *Coordinator) publishUnsignedEvidence(ctx context.Context, u Unsigned) error {
	parts, err := c.store.Parts(ctx, u.Release)
	if err != nil {
		return err
	}
	proven, err := c.proveLogged(ctx, u.Decision, u.LogIndex, parts.OpeningIndex)
	if err != nil {
		return err
	}
	// Leave out all signatures. Any that exist over the same bytes belong to other
	// decisions.
	b, err := evidence.Build(evidence.Parts{
		Request: u.Request, Opening: u.Opening, OpeningProof: proven.opening,
		Claim: parts.Claim, Votes: parts.Votes, Artifacts: u.Artifacts,
		Decision: evidence.Logged{Envelope: u.Decision, Proof: proven.decision},
		Policies: c.trust.To(proven.under.Digest),
	})
	if err != nil {
		return err
	}
	bundle, err := b.Encode()
	if err != nil {
		return err
	}
	return c.store.StoreUnsigned(ctx, u.Release, bundle)
}
