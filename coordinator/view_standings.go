package coordinator

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
)

// Standing is what became of the newest version of a source in one suite and architecture.
// Withdrawn releases do not count, and neither do tries that others replaced.
type Standing struct {
	Listed // the release that has the result

	Result   Result          // ResultEqual, ResultDiffers, ResultFailed or ResultWaiting
	Releases []attest.Digest // all that count: two if a Debian source is built in parts
	Insecure bool            // the policy of one of them is marked so
}

// StandingCount is how many packages of a suite have a result. Day (UTC) is when the releases
// that have it were opened, or zero for all days before those that were asked for.
type StandingCount struct {
	Suite    string
	Day      time.Time
	Result   Result
	Signed   bool // all releases that count are signed
	Insecure bool
	N        int
}

// rankingStore is the part of a [Store] that keeps the standings of packages.
type rankingStore interface {
	// Rank updates the standings and the published versions of the packages of up to limit releases
	// that have changed, and returns how many releases there were.
	Rank(ctx context.Context, limit int) (n int, err error)
}

const (
	// topicRank names the loop of [Coordinator.rank]. [TopicEvents] wakes it.
	topicRank Topic = "rank"
	// rankBatch is how many changed releases one transaction takes.
	rankBatch = 500
	// rankPause lets changes gather while there are many, so that they do not slow down votes.
	rankPause = 100 * time.Millisecond
)

// rank brings the standings of packages up to date. It does so at once after a change, because
// pages show them beside the states of releases.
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
