package dashboard

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/enrol"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
	"github.com/reprosign/reprosign/internal/service/health"
)

const (
	// mostIndexes bounds the indexes on the page.
	mostIndexes = 50
	// exemptionWarning is how long before its end an exemption is highlighted.
	exemptionWarning = 14 * 24 * time.Hour
)

// Indexes holds the contents of the page about repository indexes. A package in an index is
// covered if the log has a decision to sign its file. An exemption is the admins' temporary
// permission to list a package that is not covered.
type Indexes struct {
	Schema     string                       `json:"schema"`
	Indexes    []coordinator.IndexView      `json:"indexes"` // the newest ones, newest first
	Exemptions []coordinator.Exemption      `json:"exemptions"`
	Withdrawn  []coordinator.FileWithdrawal `json:"withdrawn,omitempty"` // the newest ones, newest first
	// Attention holds the health findings about indexes, for example that one expires soon
	// or lists withdrawn packages.
	Attention []Notice `json:"attention,omitempty"`

	// NameExemptions apply to all versions of a package, whereas Exemptions apply to single
	// files.
	NameExemptions []coordinator.NameExemption `json:"nameExemptions,omitempty"`

	// ExemptButReproduced lists the exempt packages whose newest version is signed and
	// reproduced. NoLongerReproduced lists the packages whose newest builds differ although
	// another version was reproduced.
	ExemptButReproduced coordinator.ChangedPackages `json:"exemptButReproduced,omitzero"`
	NoLongerReproduced  coordinator.ChangedPackages `json:"noLongerReproduced,omitzero"`
}

// Soon reports whether an exemption ends within two weeks.
func (Indexes) Soon(e coordinator.Exemption) bool { return endsSoon(e) }

func endsSoon(e coordinator.Exemption) bool {
	return e.Until < attest.At(time.Now()).Add(exemptionWarning)
}

// repositoriesPage holds the contents of the HTML page about indexes. The JSON route
// returns only Decisions.
type repositoriesPage struct {
	Decisions Indexes
	// how users add the repositories
	Users enrol.Instructions
	// InstallPage is the URL of the installation page; it may be empty.
	InstallPage string

	findings []health.Finding
	policies policyHistory
}

// IsReproduced reports whether the policies prove that two builds agree on every covered package of v.
func (p repositoriesPage) IsReproduced(v coordinator.IndexView) bool {
	return p.policies.provesReproduced(v)
}

// Looks returns the labels for the index version v, each with an icon, a text and a color
// tone. They show its state and, if v is the last signed version, the faults that the
// health findings report. With a fault, the state is not shown in green.
func (p repositoriesPage) Looks(v coordinator.IndexView) []look {
	state := lookOfIndex(v.State)
	if !p.Decisions.isLastSigned(v) {
		return []look{state}
	}
	repository := indexhealth.Repository{Suite: v.Suite, Index: v.Index}
	var faults []look
	for _, f := range p.findings {
		switch {
		case f.Topic == health.Index && f.Name == repository.HostName():
			faults = append(faults, look{"back", "not what clients get", "notice"})
		case repository.IsWithdrawal(f):
			faults = append(faults, look{"back", "lists a withdrawn package", "notice"})
		case repository.IsRevocation(f):
			faults = append(faults, look{"back", "lists a package of a revoked key", "notice"})
		case repository.IsRemovedKey(f):
			faults = append(faults, look{"back", "signed only by a removed key", "notice"})
		case repository.IsExpiry(f) && f.Level == health.Warning:
			faults = append(faults, look{"clock", "expires soon", "notice"})
		case repository.IsExpiry(f) && f.Level == health.Problem:
			faults = append(faults, look{"clock", "expired", "notice"})
		}
	}
	if len(faults) > 0 {
		state.Tone = "calm"
	}
	return append([]look{state}, faults...)
}

// isLastSigned reports whether v is the newest signed version of its index in x.
func (x Indexes) isLastSigned(v coordinator.IndexView) bool {
	return slices.ContainsFunc(lastSigned(x.Indexes), func(last coordinator.IndexView) bool { return last.Request == v.Request })
}

// lastSigned returns the last signed version of each index, from a list that has the newest versions first.
func lastSigned(indexes []coordinator.IndexView) []coordinator.IndexView {
	var last []coordinator.IndexView
	for _, v := range indexes {
		isSameIndex := func(later coordinator.IndexView) bool { return later.Suite == v.Suite && later.Index == v.Index }
		if v.State == bus.IndexSigned && !slices.ContainsFunc(last, isSameIndex) {
			last = append(last, v)
		}
	}
	return last
}

// NamesEndSoon reports whether an exemption by name ends within two weeks.
func (repositoriesPage) NamesEndSoon(x coordinator.NameExemption) bool {
	return endsSoon(coordinator.Exemption{Until: x.Until})
}

// repositories loads the HTML page about indexes.
func (b *Board) repositories(r *http.Request) (any, error) {
	decisions, err := b.readIndexes(r)
	if err != nil {
		return nil, err
	}
	page := repositoriesPage{Decisions: decisions, InstallPage: b.installPage(), findings: b.findings(r.Context())}
	// The policies come newest first. Without any, the page has no instructions for
	// users.
	policies, err := b.reader.Policies(r.Context())
	if err != nil || len(policies) == 0 {
		return page, err
	}
	page.policies = b.policies.history(policies)
	newest := policies[0]
	if _, err := b.policies.parse(newest); err != nil { // fails with errOutdated if the policy's format is too new
		return nil, err
	}
	first, err := b.policies.parse(policies[len(policies)-1])
	if err != nil {
		return nil, err
	}
	page.Users, err = enrol.For(evidence.Trust{Policy: newest}, first)
	return page, err
}

func (b *Board) indexes(r *http.Request) (any, error) { return b.readIndexes(r) }

func (b *Board) readIndexes(r *http.Request) (Indexes, error) {
	page := Indexes{Schema: "reprosign.indexes.v1"}
	var err error
	if page.Indexes, err = b.reader.Indexes(r.Context(), mostIndexes); err != nil {
		return Indexes{}, err
	}
	for i, v := range page.Indexes {
		if page.Indexes[i].Insecure, err = b.marks.insecure(r.Context(), v.Policy); err != nil {
			return Indexes{}, err
		}
	}
	for _, f := range b.findings(r.Context()) {
		if f.Topic == health.Index {
			page.Attention = append(page.Attention, noticeOf(f, 0))
		}
	}
	if page.Withdrawn, err = b.reader.FileWithdrawals(r.Context(), attest.Digest{}, mostWithdrawn); err != nil {
		return Indexes{}, err
	}
	page.NameExemptions, err = b.reader.NameExemptions(r.Context())
	if err != nil {
		return Indexes{}, err
	}
	changes, err := b.changes(r.Context())
	if err != nil {
		return Indexes{}, err
	}
	page.ExemptButReproduced = changes.reproduced
	page.NoLongerReproduced = changes.regressed
	page.Exemptions, err = b.reader.Exemptions(r.Context())
	return page, err
}

// policyHistory holds policies by their digests.
type policyHistory map[attest.Digest]*policy.Policy

// history returns the policies in envelopes, apart from those that this program cannot parse.
func (p *policyCache) history(envelopes []*attest.Envelope) policyHistory {
	all := policyHistory{}
	for _, e := range envelopes {
		if parsed, err := p.parse(e); err == nil {
			all[e.Digest()] = parsed
		}
	}
	return all
}

// provesReproduced reports whether the policies prove that two builds agree on every
// covered package of the index v. A package is covered if its file has a logged decision.
//
// It applies the verifier's rule. A package may have been decided under the policy of v
// or under any earlier policy. So all these policies must be known, and each must require
// a second build in the suites that [policyHistory.coveringSuites] returns.
func (h policyHistory) provesReproduced(v coordinator.IndexView) bool {
	suites := h.coveringSuites(v)
	if suites == nil {
		return false
	}
	acceptsSingleBuild := func(s policy.Suite) bool {
		return slices.Contains(suites, s.Name) && !policy.ReproducedBySuite(s.Threshold, s.ConfirmedBuilds)
	}
	for digest := v.Policy; !digest.IsZero(); digest = h[digest].Previous {
		if h[digest] == nil || slices.ContainsFunc(h[digest].Suites, acceptsSingleBuild) {
			return false
		}
	}
	return true
}

// coveringSuites returns the suites whose decisions can cover packages of v. It returns nil
// if the policy of v is unknown, or lacks the suite or the index.
func (h policyHistory) coveringSuites(v coordinator.IndexView) []string {
	indexPolicy := h[v.Policy]
	if indexPolicy == nil {
		return nil
	}
	suite, err := indexPolicy.Suite(v.Suite)
	if err != nil {
		return nil
	}
	index, err := suite.Index(v.Index)
	if err != nil {
		return nil
	}
	return append([]string{suite.Name}, index.Also...)
}

const (
	// mostChanges is the maximum length of each list in [packageChanges].
	mostChanges = 500
	// changesFresh is how long these lists are cached.
	changesFresh = time.Minute
)

// packageChanges holds the two lists that admins read before they renew an exemption, which
// permits an index to list packages without the rebuilders' agreement. reproduced has the
// exempt packages whose newest version is signed and reproduced. regressed has the packages
// whose newest builds differ although another version was reproduced.
type packageChanges struct{ reproduced, regressed coordinator.ChangedPackages }

// changes returns both lists. They are cached, because reading them scans all packages.
func (b *Board) changes(ctx context.Context) (*packageChanges, error) {
	return b.changesCache.get(ctx, func(ctx context.Context) (*packageChanges, error) {
		rules, err := b.policies.newest(ctx)
		if errors.Is(err, errNoPolicyYet) {
			return &packageChanges{}, nil
		}
		if err != nil {
			return nil, err
		}
		c := &packageChanges{}
		c.reproduced, err = b.reader.ExemptButReproduced(ctx, rules, mostChanges)
		if err != nil {
			return nil, err
		}
		c.regressed, err = b.reader.NoLongerReproduced(ctx, mostChanges)
		return c, err
	})
}
