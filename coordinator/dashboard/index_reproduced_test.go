package dashboard_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	allReproduced = "each built at least twice, with the same result"
	maybeOnce     = "may include packages that were built once, not compared"
)

// vendorAlone returns a fixture whose insecure policy has an index, and is content with one
// operator.
func vendorAlone(t *testing.T, confirmed bool) *fixture {
	return fixtureOf(t, storetest.Borrow(t), evidencetest.Options{Index: policy.IndexApt}, func(p *policy.Policy) {
		p.Insecure = true
		p.Suites[0].Threshold = 1
		p.Suites[0].MaxDissent = 0
		p.Suites[0].ConfirmedBuilds = confirmed
	})
}

// requireQuorum puts a second policy in force, which has the usual threshold and is not insecure.
func (h *fixture) requireQuorum() {
	next := h.world.Policy
	next.Serial = 2
	next.Previous = h.world.Version.Digest
	next.Insecure = false
	next.Suites = slices.Clone(next.Suites)
	next.Suites[0].Threshold = threshold
	sealed := h.world.Seal(h.t, next)
	testkit.Check(h.t, h.writer.AddPolicy(h.t.Context(), 2, sealed.Digest(), sealed, h.record(sealed)))
	h.world.Use(h.t, sealed)
}

func TestAnIndexOfConfirmedBuildsIsReproducedAlthoughItsPolicyIsInsecure(t *testing.T) {
	t.Parallel()
	h := vendorAlone(t, true)
	h.signIndex(attest.Digest{}, 1)
	wantText(t, h.page("/indexes"), allReproduced)
	wantNoText(t, h.page("/indexes"), maybeOnce)
}

func TestAnIndexMayListSingleBuildsOfAnEarlierPolicy(t *testing.T) {
	t.Parallel()
	h := vendorAlone(t, false)
	h.requireQuorum()
	h.signIndex(attest.Digest{}, 1)
	wantText(t, h.page("/indexes"), maybeOnce)
	wantNoText(t, h.page("/indexes"), allReproduced)
}
