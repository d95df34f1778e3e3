package coordinator

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// reword updates the texts that explain the outcome of a release, if rebuilders' statements
// arrived after voting on it ended. It changes no release's state.
func (c *Coordinator) reword(ctx context.Context) error {
	for {
		n, err := c.store.Reword(ctx, evaluateBatch, func(k Case, at attest.Time) Transition {
			version, known := c.trust.ByDigest(k.Opening.Policy)
			if !known {
				return Transition{} // keeps the stored explanation
			}
			return Judge(version, k, at)
		})
		if err != nil || n < evaluateBatch {
			return err
		}
	}
}
