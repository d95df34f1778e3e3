package dashboard_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newVendorFixture is a fixture whose rebuilders all belong to one operator.
func newVendorFixture(t testing.TB, change func(*policy.Suite)) *fixture {
	return fixtureOn(t, storetest.Borrow(t), 0, func(p *policy.Policy) {
		p.Insecure = true
		p.Suites[0].Threshold, p.Suites[0].MaxDissent, p.Suites[0].Settle = 1, 0, 0
		for i := range p.Rebuilders {
			p.Rebuilders[i].Operator = "example"
		}
		change(&p.Suites[0])
	})
}

func TestTheHomePageSaysWhoBuildsBeforeItShowsTheMark(t *testing.T) {
	t.Parallel()
	for fact, change := range map[string]func(*policy.Suite){
		"built twice, by the publisher and by the rebuilder of example; no second": func(s *policy.Suite) { s.ConfirmedBuilds = true },
		"built from source by example; no second":                                  func(*policy.Suite) {},
		"Do not rely on these signatures":                                          func(s *policy.Suite) { s.MinIsolation = attest.IsolationNone },
	} {
		before, after, _ := strings.Cut(newVendorFixture(t, change).page("/"), "insecure")
		wantText(t, before, fact)
		wantText(t, after, "a second operator")
		wantNoText(t, after, "insecure")
	}
}

func TestAReleaseKeepsItsMarkWhenThePolicyLosesIt(t *testing.T) {
	t.Parallel()
	h := fixtureOn(t, storetest.Borrow(t), 0, func(p *policy.Policy) { p.Insecure = true })
	old := h.end(h.open("hello", "1.0"), helloFile, coordinator.ResultEqual)
	h.catalogue()
	next := h.world.Policy
	next.Serial, next.Previous, next.Insecure = 2, h.world.Version.Digest, false
	sealed := h.world.Seal(t, next)
	testkit.Check(t, h.writer.AddPolicy(t.Context(), 2, sealed.Digest(), sealed, h.record(sealed)))
	for _, path := range []string{"/", "/releases", "/packages/hello"} {
		wantText(t, h.page(path), ">insecure</span>")
		wantNoText(t, h.page(path), "has the mark")
	}
	wantText(t, h.page("/releases/"+old.ID.String()), "has the mark")
}

func TestTheHomePageBlamesNoRebuilderIfThePolicyRefusesTheRelease(t *testing.T) {
	t.Parallel()
	h := newVendorFixture(t, func(s *policy.Suite) { s.ConfirmedBuilds = true })
	h.vote(h.open("hello", "1.0").ID, 0, build(t, "same", helloFile))
	h.decide()
	h.catalogue()
	wantText(t, h.page("/"), "hello 1.0 (amd64) in stable has no accepted build: the policy does not admit it.")
}
