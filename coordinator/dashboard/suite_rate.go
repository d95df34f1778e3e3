package dashboard

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// results lists the results that the newest version of a package can have. "Equal" means
// that enough operators built the same files.
var results = []coordinator.Result{coordinator.ResultEqual, coordinator.ResultDiffers, coordinator.ResultFailed, coordinator.ResultWaiting}

// ratings lists the categories in which the reproducibility rate counts the newest version
// of a package. Unlike results, they show whether two builds were compared. The first four
// are parallel to results.
var ratings = []coordinator.Result{
	coordinator.Result(pkgstatus.Reproduced), coordinator.Result(pkgstatus.NotReproduced), coordinator.ResultFailed, coordinator.ResultWaiting,
	coordinator.Result(pkgstatus.BuiltOnce),
}

func lookOfResult(r coordinator.Result) look {
	switch r {
	case coordinator.ResultFailed:
		return look{"gap", "failed", "calm"}
	case coordinator.ResultWaiting:
		return look{"dots", "waiting", "near"}
	default:
		return lookOfComparison(pkgstatus.Comparison(r))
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
	Insecure bool   `json:"insecure"` // the policy of some of these results is marked as insecure

	Signed int `json:"signed"` // the packages in Equal that are signed
	Ended  int `json:"ended"`  // the packages that are not waiting
	Open   int `json:"open"`   // the same as Waiting

	// These three divide the packages in Equal and Differs by whether two builds agree.
	// Equal alone does not show that, because a suite may require only one build.
	Reproduced    int `json:"reproduced"`
	NotReproduced int `json:"notReproduced"`
	BuiltOnce     int `json:"builtOnce"` // or only partly compared

	// Published counts the packages by their published version, which may be older than the
	// newest. The rate on the HTML pages comes from these numbers.
	Published publishedShare `json:"published"`
}

// Packages returns the number of all packages.
func (s SuiteShare) Packages() int { return s.Ended + s.Open }

// Rated returns the number of packages in the rate: all except those that were built once.
func (s SuiteShare) Rated() int { return s.Packages() - s.BuiltOnce }

// Percent returns the percentage of equal packages among all packages, including waiting
// ones. It is rounded down, so it is 100 only if all are equal.
func (s SuiteShare) Percent() int {
	const per = 100
	// Signed is part of Equal, so it matters only if Equal was left unset.
	return per * max(s.Equal, s.Signed) / max(1, s.Packages())
}

// Rate returns the percentage of the rated packages that were reproduced, rounded down.
func (s SuiteShare) Rate() int {
	return pkgstatus.Rate{Reproduced: s.Reproduced, Packages: s.Rated()}.Percent()
}

// ResultCount is the number of packages with a result.
type ResultCount struct {
	Result coordinator.Result
	N      int
}

// Look returns how the result is shown.
func (c ResultCount) Look() any { return lookOfResult(c.Result) }

// Results returns the number of packages for each of [ratings], in that order.
func (s SuiteShare) Results() []ResultCount {
	var all []ResultCount
	for i, n := range []int{s.Reproduced, s.NotReproduced, s.Failed, s.Waiting, s.BuiltOnce} {
		all = append(all, ResultCount{ratings[i], n})
	}
	return all
}

// packageCounts holds the counts of packages by their newest and by their published
// version. Shares and charts are computed from them.
type packageCounts struct{ newest, published []pkgstatus.Count }

func (b *Board) counts(ctx context.Context, now time.Time) (packageCounts, error) {
	since := now.UTC().AddDate(0, 0, -chartDays)
	newest, err := b.reader.RatedCounts(ctx, since)
	if err != nil {
		return packageCounts{}, err
	}
	published, err := b.reader.PublishedCounts(ctx, since)
	return packageCounts{newest, published}, err
}

// sharesOf returns the share of each suite in counts, ordered by [SuiteShare.Packages],
// largest first.
func sharesOf(counts packageCounts) []SuiteShare {
	shares := []SuiteShare{}
	for _, c := range counts.newest {
		i := slices.IndexFunc(shares, func(s SuiteShare) bool { return s.Name == c.Suite })
		if i < 0 {
			i, shares = len(shares), append(shares, SuiteShare{Name: c.Suite})
		}
		s := &shares[i]
		switch pkgstatus.Comparison(c.Rated) {
		case pkgstatus.Reproduced:
			s.Reproduced += c.N
		case pkgstatus.NotReproduced:
			s.NotReproduced += c.N
		case pkgstatus.BuiltOnce, pkgstatus.PartlyCompared:
			s.BuiltOnce += c.N
		}
		switch coordinator.Result(c.Result) {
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
	return withPublished(shares, counts.published)
}
