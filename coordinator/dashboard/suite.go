package dashboard

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// Limits of the lists on the page of a suite: the open releases in each state, and the
// approvals.
const (
	openOfSuite      = 50
	approvalsOfSuite = 5
)

// Suite holds the contents of the page about a suite.
type Suite struct {
	Schema string `json:"schema"`
	SuiteShare

	Rules  []string  `json:"rules"`  // in sentences, from the newest policy
	Policy uint64    `json:"policy"` // serial of that policy
	Open   []Summary `json:"open"`   // held releases, then those being built; each newest first
	Causes []Cause   `json:"causes"` // why recent builds did not agree
	// Chart counts the packages by day and by the result of their newest version, for the
	// JSON. Drawn is the chart of the HTML page, and counts their published versions
	// instead.
	Chart Chart `json:"chart"`
	Drawn Chart `json:"-"`
	// ApprovalCertificates are the fingerprints of the certificates that sign only approved
	// files and tags, which several people have permitted although nobody rebuilt them.
	ApprovalCertificates []string   `json:"approvalCertificates,omitzero"`
	Approvals            []Approved `json:"approvals,omitempty"` // the newest ones, newest first
	// PublishedVersions lists the published version of each package, unless the suite has
	// more than versionsOfSuite packages.
	PublishedVersions []pkgstatus.PublishedVersion `json:"publishedVersions,omitempty"`
	// Shown is what the HTML page shows about the published versions.
	Shown publishedPart `json:"-"`
}

// Cause counts the rebuilders' answers that have the same outcome, such as "differs" or
// "build-failed".
type Cause struct {
	View policy.View `json:"view"`
	N    int         `json:"n"`
}

// CausesChart returns a chart with one bar for each cause.
func (s Suite) CausesChart() Chart {
	// "near" is a class of the style sheet.
	c := Chart{Title: "Answers by cause", Named: true, Series: []ChartSeries{{"answers", "near"}}}
	for _, cause := range s.Causes {
		c.Columns = append(c.Columns, ChartColumn{lookOfView(cause.View).Word, []int{cause.N}})
	}
	return c
}

var errNoSuite = &problem{http.StatusNotFound, "No such suite", "No policy or release names this suite. The home page lists all suites."}

// suite serves the page about a suite. The suite need not be in the newest policy, as long
// as it has a release or an approval.
func (b *Board) suite(r *http.Request) (any, error) {
	name := r.PathValue("suite")
	if checkWord(name) != nil {
		return nil, errNoSuite
	}
	o, err := b.overview(r.Context())
	if err != nil {
		return nil, err
	}
	s := Suite{Schema: "reprosign.suite.v1", SuiteShare: SuiteShare{Name: name}, Policy: o.policy.Serial, Rules: rulesOf(o.policy, name), Open: []Summary{}, Causes: []Cause{}}
	now := time.Now()
	counts, err := b.counts(r.Context(), now)
	if err != nil {
		return nil, err
	}
	if s.Approvals, err = b.listApproved(r.Context(), coordinator.ApprovedFilter{Suite: name}, approvalsOfSuite); err != nil {
		return nil, err
	}
	if rules, err := o.policy.Suite(name); err == nil {
		for _, c := range rules.ApprovedCertificates() {
			s.ApprovalCertificates = append(s.ApprovalCertificates, c.Fingerprint)
		}
	}
	shares := sharesOf(counts)
	// A suite without counted packages still exists if the newest policy has it, or if it
	// has an approval or a release.
	if i := slices.IndexFunc(shares, func(s SuiteShare) bool { return s.Name == name }); i >= 0 {
		s.SuiteShare = shares[i]
	} else if s.Rules == nil && len(s.Approvals) == 0 {
		if releases, err := b.reader.Listing(r.Context(), coordinator.Filter{Suite: name}, 1); len(releases) == 0 {
			return nil, cmp.Or[error](err, errNoSuite)
		}
	}
	for _, state := range []bus.State{bus.StateHeld, bus.StateBuilding} {
		open, err := b.listed(r.Context(), coordinator.Filter{Suite: name, State: state, LastTries: true}, openOfSuite)
		if err != nil {
			return nil, err
		}
		s.Open = append(s.Open, open...)
	}
	s.Causes, s.Chart = causesOf(o, name), chartOfDays(counts.newest, name, now)
	s.Drawn = chartOfRatings(counts.published, name, now)
	parts, err := b.publishedParts(r.Context(), []SuiteShare{s.SuiteShare}, versionsOfSuite)
	if err != nil {
		return nil, err
	}
	s.Shown = parts[0]
	s.PublishedVersions = s.Shown.Versions
	return s, nil
}

// rulesOf returns the rules of p for suite in sentences, or nil if p has no such suite.
func rulesOf(p *policy.Policy, suite string) []string {
	s, err := p.Suite(suite)
	if err != nil {
		return nil
	}
	rules := p.SuiteSentences(s)
	for i, rule := range rules {
		rules[i] = strings.TrimSpace(rule)
	}
	return rules
}

// causesOf counts the answers that differed, failed or were equivocations (two different
// votes of one operator), most frequent first. It covers only the releases of suite that
// are among the recent releases in o.
func causesOf(o *overview, suite string) []Cause {
	causes := []Cause{}
	for _, r := range o.releases {
		if r.Suite != suite {
			continue
		}
		for _, v := range o.votes[r.Release] {
			// coordinator.Reported means that the result is still secret.
			if v.View == policy.ViewAgrees || v.View == coordinator.Reported || v.View == policy.ViewPending {
				continue
			}
			i := slices.IndexFunc(causes, func(c Cause) bool { return c.View == v.View })
			if i < 0 {
				i, causes = len(causes), append(causes, Cause{View: v.View})
			}
			causes[i].N++
		}
	}
	slices.SortFunc(causes, func(a, b Cause) int { return cmp.Or(b.N-a.N, strings.Compare(string(a.View), string(b.View))) })
	return causes
}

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
