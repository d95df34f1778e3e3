package dashboard

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// standingReader is a [Reader] that also reads what became of packages, and their tries.
type standingReader interface {
	StandingCounts(ctx context.Context, since time.Time) ([]coordinator.StandingCount, error)
	Standings(ctx context.Context, f coordinator.Filter, limit int) ([]coordinator.Standing, error)
	Tries(ctx context.Context, releases []attest.Digest) (map[attest.Digest][]attest.Digest, error)
	LastTryCounts(ctx context.Context) (map[string]map[coordinator.State]int, error)
}

// results are those of a [coordinator.Standing], in the order in which pages show them.
var results = []coordinator.Result{coordinator.ResultEqual, coordinator.ResultDiffers, coordinator.ResultFailed, coordinator.ResultWaiting}

func lookOfResult(r coordinator.Result) look {
	switch r {
	case coordinator.ResultEqual:
		return look{"equal", "equal", "good"}
	case coordinator.ResultDiffers:
		return look{"unequal", "differs", "notice"}
	case coordinator.ResultFailed:
		return look{"gap", "failed", "calm"}
	default:
		return look{"dots", "waiting", "near"}
	}
}

// SuiteShare counts the packages of a suite by what became of their newest version. A package is
// a source in one architecture; see [coordinator.Standing].
type SuiteShare struct {
	Name     string `json:"name"`
	Equal    int    `json:"equal"`
	Differs  int    `json:"differs"`
	Failed   int    `json:"failed"`
	Waiting  int    `json:"waiting"`
	Insecure bool   `json:"insecure"` // some of these results are under a policy that is marked so

	Signed int `json:"signed"` // those of the equal ones that are signed
	Ended  int `json:"ended"`  // all that are not waiting
	Open   int `json:"open"`   // the same as Waiting
}

// Packages returns the number of all packages.
func (s SuiteShare) Packages() int { return s.Ended + s.Open }

// Percent returns the share of equal packages among all, also those that are waiting. It is
// rounded down, so that only all are 100.
func (s SuiteShare) Percent() int {
	const per = 100
	return per * max(s.Equal, s.Signed) / max(1, s.Packages())
}

// ResultCount is the number of packages with a result.
type ResultCount struct {
	Result coordinator.Result
	N      int
}

// Look returns how the result is shown.
func (c ResultCount) Look() any { return lookOfResult(c.Result) }

// Results returns the four counts.
func (s SuiteShare) Results() []ResultCount {
	var all []ResultCount
	for i, n := range []int{s.Equal, s.Differs, s.Failed, s.Waiting} {
		all = append(all, ResultCount{results[i], n})
	}
	return all
}

// counts reads the numbers behind shares and charts.
func (b *Board) counts(ctx context.Context, now time.Time) ([]coordinator.StandingCount, error) {
	return b.standings.StandingCounts(ctx, now.UTC().AddDate(0, 0, -chartDays))
}

// sharesOf returns the share of each suite that has packages, the largest suite first.
func sharesOf(counts []coordinator.StandingCount) []SuiteShare {
	shares := []SuiteShare{}
	for _, c := range counts {
		i := slices.IndexFunc(shares, func(s SuiteShare) bool { return s.Name == c.Suite })
		if i < 0 {
			i, shares = len(shares), append(shares, SuiteShare{Name: c.Suite})
		}
		s := &shares[i]
		switch c.Result {
		case coordinator.ResultEqual:
			s.Equal += c.N
		case coordinator.ResultDiffers:
			s.Differs += c.N
		case coordinator.ResultFailed:
			s.Failed += c.N
		default:
			s.Waiting += c.N
		}
		s.Insecure = s.Insecure || c.Insecure
		if c.Signed {
			s.Signed += c.N
		}
		s.Ended, s.Open = s.Equal+s.Differs+s.Failed, s.Waiting
	}
	slices.SortFunc(shares, func(a, b SuiteShare) int { return cmp.Or(b.Packages()-a.Packages(), cmp.Compare(a.Name, b.Name)) })
	return shares
}
