package dashboard

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// The home page and the page of a suite list the published versions only if the suite has
// at most this many packages.
const (
	versionsOnHome  = 10
	versionsOfSuite = 50
)

// publishedShare counts the packages of a suite by the [pkgstatus.Rating] of their
// published version, which is the one that users get. The reproducibility rate is the
// share of Reproduced in the first four counts.
type publishedShare struct {
	Reproduced       int `json:"reproduced"`
	NotReproduced    int `json:"notReproduced"`
	PublisherDiffers int `json:"publisherDiffers"`
	Failed           int `json:"failed"`

	// These three are left out of the rate.
	BuiltOnce  int `json:"builtOnce"`
	NotRebuilt int `json:"notRebuilt"`
	Withdrawn  int `json:"withdrawn"`

	Refused int `json:"refused"` // packages of which a later version ended unsigned
	// one of the counted packages has an insecure policy
	Insecure bool `json:"insecure"`
}

// counter returns the field that counts a rating, or nil if there is none.
func (s *publishedShare) counter(r pkgstatus.Rating) *int {
	return map[pkgstatus.Rating]*int{
		pkgstatus.RatedReproduced: &s.Reproduced, pkgstatus.RatedNotReproduced: &s.NotReproduced, pkgstatus.RatedPublisherDiffers: &s.PublisherDiffers,
		pkgstatus.RatedFailed: &s.Failed, pkgstatus.RatedBuiltOnce: &s.BuiltOnce, pkgstatus.RatedNotRebuilt: &s.NotRebuilt, pkgstatus.RatedWithdrawn: &s.Withdrawn,
	}[r]
}

func (s *publishedShare) add(c pkgstatus.Count) {
	if n := s.counter(pkgstatus.Rating(c.Rated)); n != nil {
		*n += c.N
	}
	if c.Refused {
		s.Refused += c.N
	}
	s.Insecure = s.Insecure || c.Insecure
}

// Rated returns the number of packages in the rate.
func (s *publishedShare) Rated() int {
	return s.Reproduced + s.NotReproduced + s.PublisherDiffers + s.Failed
}

// Packages returns the number of packages that have a published version.
func (s *publishedShare) Packages() int { return s.Rated() + s.BuiltOnce + s.NotRebuilt + s.Withdrawn }

// Rate returns the percentage of the rated packages that were reproduced, rounded down.
func (s *publishedShare) Rate() int {
	return pkgstatus.Rate{Reproduced: s.Reproduced, Packages: s.Rated()}.Percent()
}

// ratingCount is the number of packages with a rating.
type ratingCount struct {
	Rating pkgstatus.Rating
	N      int
}

// Counts returns the number of packages for each rating that has any.
func (s *publishedShare) Counts() []ratingCount {
	var counts []ratingCount
	for _, r := range pkgstatus.Ratings {
		if n := *s.counter(r); n > 0 {
			counts = append(counts, ratingCount{r, n})
		}
	}
	return counts
}

func lookOfRating(r pkgstatus.Rating) look {
	switch r {
	case pkgstatus.RatedPublisherDiffers:
		return look{"unequal", "publisher's build differs", "notice"}
	case pkgstatus.RatedNotRebuilt:
		return look{"gap", "not rebuilt", "calm"}
	case pkgstatus.RatedWithdrawn:
		return look{"back", "withdrawn", "notice"}
	default:
		return lookOfResult(coordinator.Result(r))
	}
}

// withPublished adds the counts of published versions to the shares of the suites.
func withPublished(shares []SuiteShare, counts []pkgstatus.Count) []SuiteShare {
	for _, c := range counts {
		i := slices.IndexFunc(shares, func(s SuiteShare) bool { return s.Name == c.Suite })
		if i < 0 { // all its releases are withdrawn, but an index still lists one
			i = len(shares)
			shares = append(shares, SuiteShare{Name: c.Suite})
		}
		shares[i].Published.add(c)
	}
	return shares
}

// publishedPart is what a page shows of the published versions of one suite.
type publishedPart struct {
	*publishedShare

	Suite   string
	Waiting int // packages whose newest version has no result yet
	// nil if the suite has too many packages to list
	Versions []pkgstatus.PublishedVersion
	// Uncovered are the last signed indexes of the suite that list packages without a
	// decision to sign them. The page mentions them because publishedShare does not count
	// such a package if its source was never submitted.
	Uncovered []coordinator.IndexView
}

// publishedParts returns one part for each of shares. A part lists the versions only if its
// suite has at most maxPackages packages.
func (b *Board) publishedParts(ctx context.Context, shares []SuiteShare, maxPackages int) ([]publishedPart, error) {
	indexes, err := b.reader.Indexes(ctx, mostIndexes)
	if err != nil {
		return nil, err
	}
	var parts []publishedPart
	for _, s := range shares {
		part := publishedPart{publishedShare: &s.Published, Suite: s.Name, Waiting: s.Waiting}
		// Keep only this suite's indexes that list a package without a decision.
		part.Uncovered = slices.DeleteFunc(lastSigned(indexes), func(x coordinator.IndexView) bool { return x.Suite != s.Name || x.Covered == x.Packages })
		if max(s.Packages(), s.Published.Packages()) <= maxPackages {
			part.Versions, err = b.reader.PublishedVersions(ctx, pkgstatus.PublishedFilter{Suite: s.Name}, maxLimit)
			if err != nil {
				return nil, err
			}
		}
		parts = append(parts, part)
	}
	return parts, nil
}
