package rollback

import (
	"context"
	"errors"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// isStoppedByTheft reports whether a stolen key has invalidated a file that was signed for
// the index t. That is the case if the policy declares a key stolen, the file has at least
// one release with evidence, and none of this evidence verifies with the newest policy.
func isStoppedByTheft(ctx context.Context, c *publisher.Client, t signindex.Target, file attest.Digest) (bool, error) {
	if len(c.Policy.Stolen) == 0 {
		return false, nil
	}
	decisions, err := c.Conn.FileDecisions(ctx, t.CountedSuites(), []attest.Digest{file})
	if err != nil {
		return false, publisher.AdviseRetry(err)
	}
	withNewestTrust := *c
	if withNewestTrust.Trust, err = c.FollowPolicies(ctx); err != nil {
		return false, publisher.AdviseRetry(err)
	}
	isStopped := false
	for _, d := range decisions {
		if d.Evidence != bus.EvidenceReady {
			continue
		}
		// One release that still verifies (err is nil) is enough to answer no. Any error
		// other than failed verification is returned.
		if _, _, err := withNewestTrust.VerifyReleaseOf(ctx, d.Release, file); !errors.Is(err, evidence.ErrNotVerified) {
			return false, publisher.AdviseRetry(err)
		}
		isStopped = true
	}
	return isStopped, nil
}
