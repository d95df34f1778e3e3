package coordinator

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
)

// Standing is the outcome that the dashboard shows for a package: that of the newest
// version of a source in one suite and architecture. A version can have several tries, one
// for each request to build it. Withdrawn releases do not count, nor do tries that another
// try has replaced.
type Standing struct {
	Listed // the release in Releases that determines Result

	Result   Result          // ResultEqual, ResultDiffers, ResultFailed or ResultWaiting
	Releases []attest.Digest // the releases that count; two if a Debian source is built in parts
	Insecure bool            // the policy of one of Releases is marked as insecure
}

const (
	// topicRank names the loop of [Coordinator.rank]. [TopicEvents] wakes it.
	topicRank Topic = "rank"
	// rankBatch is the number of changed releases that one transaction processes.
	rankBatch = 500
	// rankPause is the pause between two batches. It lets changes accumulate under load, so
	// that ranking does not slow down votes.
	rankPause = 100 * time.Millisecond
)

// rank brings the standings of packages up to date. Its loop is woken by each change,
// because pages show the standings beside the states of releases.
func (c *Coordinator) rank(ctx context.Context) error {
	for {
		if n, err := c.store.Rank(ctx, rankBatch); err != nil || n == 0 {
			return err
		}
		if err := retry.Sleep(ctx, rankPause); err != nil {
			return err
		}
	}
}
