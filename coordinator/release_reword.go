package coordinator

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// reword tells of statements that came after the votes of their release were closed.
func (c *Coordinator) reword(ctx context.Context) error {
	for {
		n, err := c.store.Reword(ctx, evaluateBatch, func(k Case, at attest.Time) Transition {
			version, known := c.trust.ByDigest(k.Opening.Policy)
			if !known {
				return Transition{} // changes nothing
			}
			return Judge(version, k, at)
		})
		if err != nil || n < evaluateBatch {
			return err
		}
	}
}
