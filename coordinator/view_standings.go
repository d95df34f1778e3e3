package coordinator

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
)

// Standing is the outcome for the newest version of a source in one suite and architecture.
// It ignores withdrawn releases, and tries that a later try has replaced.
type Standing struct {
	Listed // the release that has the result

	Result   Result          // ResultEqual, ResultDiffers, ResultFailed or ResultWaiting
	Releases []attest.Digest // the releases that count; two if a Debian source is built in parts
	Insecure bool            // the policy of one of Releases is marked as insecure
}

// StandingCount is the number N of a suite's packages that have Result. Day (UTC) is when
// their releases were opened. A zero Day stands for all days before the requested period.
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
	// Rank processes up to limit releases that have changed: it updates the standings and
	// published versions of their packages. It returns the number of releases that it
	// processed.
	Rank(ctx context.Context, limit int) (n int, err error)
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
