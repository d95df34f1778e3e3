package dashboard_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const helloFile = "libhello_1.0_amd64.deb"

// newTrialFixture is a fixture in which the vote of one operator is enough.
func newTrialFixture(t testing.TB) *fixture {
	return fixtureOn(t, storetest.Borrow(t), 0, func(p *policy.Policy) {
		p.Insecure = true
		p.Suites[0].Threshold, p.Suites[0].MaxDissent, p.Suites[0].Settle = 1, 0, 0
	})
}

// settle has some operators vote for a build, and lets the coordinator do all that follows.
func (h *fixture) settle(n coordinator.NewRelease, b built, operators ...int) coordinator.NewRelease {
	h.t.Helper()
	for _, i := range operators {
		h.vote(n.ID, i, b)
	}
	h.decide()
	h.publish()
	h.sign()
	h.reword()
	h.announce()
	h.catalogue()
	return n
}

func claimOfFiles(b built) *attest.Claim {
	c := &attest.Claim{Set: b.set, Files: &b.artifacts}
	copy(c.Salt[:], attest.PartialSalt)
	return c
}

// wantComparison checks every place that says whether hello 1.0 was reproduced.
func (h *fixture) wantComparison(n coordinator.NewRelease, want string) {
	h.t.Helper()
	texts := map[string]struct{ banner, badge, headline, feed, shared string }{
		"reproduced":     {"<b>Reproduced:", "reproducible: signed", "1 of 1 package is reproducible;", ": signed (", `"status":"reproducible"`},
		"built-once":     {"<b>Built once, not compared:", "built once, not compared", "1 package was built once, not compared;", "signed; built once", "[]"},
		"not-reproduced": {"<b>Not reproduced:", "not reproduced", "0 of 1 package is reproducible;", "signed; not reproduced", `"unreproducible"`},
	}[want]
	for _, path := range []string{"/releases/" + n.ID.String(), "/packages/hello", "/packages/libhello"} {
		wantText(h.t, h.page(path), texts.banner)
	}
	wantText(h.t, h.badge("hello"), texts.badge)
	wantText(h.t, h.badge("libhello"), texts.badge)
	wantText(h.t, h.page("/"), "<h1>"+texts.headline)
	wantText(h.t, h.page("/feeds/packages/hello.atom"), texts.feed)
	wantText(h.t, h.page("/reproducible.json"), texts.shared)
	wantText(h.t, h.page("/releases?result="+want), n.ID.String())
	wantText(h.t, h.page("/api/v1/releases?result=equal"), n.ID.String())
	wantText(h.t, h.page("/api/v1/export"), `"result":"equal"`, `"comparison":"`+want+`"`)
	wantText(h.t, h.page("/api/v0/pkgs/list"), `"GOOD"`, `"`+want+`"`)
}

func TestOneBuildIsReproducedOnlyWhenASecondOperatorAgrees(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]string{"same": "reproduced", "other": "not-reproduced"} {
		h := newTrialFixture(t)
		n := h.settle(h.open("hello", "1.0"), build(t, "same", helloFile), 0)
		h.wantComparison(n, "built-once")
		wantText(t, h.page("/releases"), "built once, not compared")
		wantNoText(t, h.page("/"), "%</b>", "over time")
		h.settle(n, build(t, content, helloFile), 1)
		h.wantComparison(n, want)
	}
}

func TestAClaimReproducesOnlyTheFilesThatItNames(t *testing.T) {
	t.Parallel()
	b := build(t, "same", helloFile)
	for _, claim := range []*attest.Claim{{Set: b.set}, claimOfFiles(b)} {
		h := newTrialFixture(t)
		h.wantComparison(h.settle(h.claim("hello", "1.0", claim), b, 0), "reproduced")
	}
	h := newTrialFixture(t)
	h.settle(h.claim("hello", "1.0", claimOfFiles(b)), build(t, "same", helloFile, "tools_1.0_amd64.deb"), 0)
	wantText(t, h.badge("libhello"), "reproducible")
	wantText(t, h.badge("tools"), "built once, not compared")
	wantText(t, h.badge("hello"), "partly compared")
	wantNoText(t, h.page("/"), "%</b>")
}

func TestAClaimOfAllFilesNeedsNoDerivedValues(t *testing.T) {
	t.Parallel()
	b := build(t, "same", helloFile)
	value, state, err := attest.DeriveRelations.Hash(strings.NewReader("Package: libhello\n"), helloFile)
	testkit.Check(t, err)
	b.artifacts = append(b.artifacts, value)
	b.states = append(b.states, state)
	b.set, err = b.artifacts.SetDigest()
	testkit.Check(t, err)

	h := newTrialFixture(t)
	n := h.claim("hello", "1.0", claimOfFiles(build(t, "same", helloFile)))
	h.wantComparison(h.settle(n, b, 0), "reproduced")
}

func TestALaterConflictWithAClaimCountsUntilItIsWithdrawn(t *testing.T) {
	t.Parallel()
	b := build(t, "same", helloFile)
	for before, operators := range map[string][]int{"built-once": {0}, "reproduced": {0, 1}} {
		h := newTrialFixture(t)
		n := h.settle(h.open("hello", "1.0"), b, operators...)
		h.wantComparison(n, before)
		later := h.settle(h.claim("hello", "1.0", claimOfFiles(build(t, "shipped", helloFile))), b, 0)
		h.wantComparison(n, "not-reproduced")
		h.withdraw(later)
		h.catalogue()
		h.wantComparison(n, before)
	}
}

func TestNoComparisonIsShownUnderTheEmbargo(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b := build(t, "same", helloFile)
	n := h.open("hello", "1.0")
	for i := range threshold {
		h.vote(n.ID, i, b)
	}
	h.decide()
	wantNoText(t, h.page("/api/v1/releases"), `"comparison"`)
	h.settle(n, b)

	later := h.claim("hello", "1.0", claimOfFiles(build(t, "shipped", helloFile)))
	h.vote(later.ID, 0, b)
	h.expire(later.ID)
	h.catalogue()
	wantText(t, h.badge("hello"), "reproducible")
	_, err := h.owner.Exec(t.Context(), `UPDATE reprosign.request_progress SET wanted = false, open = false`)
	testkit.Check(t, err)
	wantText(t, h.badge("hello"), "not reproduced")
}

func TestTheHomePageDrawsTheRateOverAnySpan(t *testing.T) {
	t.Parallel()
	wantText(t, newFixture(t).page("/"), "<h1>There are no packages yet; no rebuilder is online</h1>")
	h := newFixture(t)
	h.settle(h.open("hello", "1.0"), build(t, "same", helloFile), 0, 1, 2)
	wantText(t, h.page("/"), "; 3 of 4 rebuilders are online</h1>", `class="line" d="M0 0H720"`)

	_, err := h.owner.Exec(t.Context(), `UPDATE reprosign.published_history SET at = at - interval '1 hour'`)
	testkit.Check(t, err)
	h.differing("world")
	h.catalogue()
	wantText(t, h.page("/"), "<h1>1 of 2 packages is reproducible;", `class="line" d="M0 0H680V50H720"`)

	_, err = h.owner.Exec(t.Context(), `INSERT INTO reprosign.published_history SELECT now() - g * interval '1 day', 1, 3 FROM generate_series(1, 2000) g`)
	testkit.Check(t, err)
	history := decode[dashboard.Home](h, "/api/v1/home").PublishedHistory
	if len(history) != 121 {
		t.Errorf("%d rates for years of history, want 121", len(history))
	}
	if got := history.Last().Packages; got != 2 {
		t.Errorf("the last rate is about %d packages, want 2", got)
	}
}
