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

// StandingCount is the number N of a suite's packages whose [Standing] has the given
// Result. Day (UTC) is when the release that determines the result was opened. A zero Day
// stands for all days before the requested period.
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
	// Rank updates the standings and the published versions of the packages whose releases
	// have changed. Each of the two updates handles up to limit releases. n is zero if
	// there was nothing to do, or if another replica is doing the work.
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
