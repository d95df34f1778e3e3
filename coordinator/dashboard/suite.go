package dashboard

import (
	"cmp"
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
