package dashboard_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// reproduces has a version of a package signed.
func (h *fixture) reproduces(name, version string) {
	h.t.Helper()
	n := h.open(name, version)
	for i := range threshold {
		h.vote(n.ID, i, build(h.t, name+version, name+"_"+version+"_amd64.deb"))
	}
	h.decide()
	h.publish()
	h.sign()
	h.publish()
}

// differs ends a version of a package with different builds, and returns the file of the first rebuilder.
func (h *fixture) differs(name, version string) attest.Digest {
	h.t.Helper()
	n := h.open(name, version)
	buildOf := func(i int) built { return build(h.t, fmt.Sprint(name, version, i), name+"_"+version+"_amd64.deb") }
	for i := range rebuilders {
		h.vote(n.ID, i, buildOf(i))
	}
	h.evaluate()
	return buildOf(0).artifacts[0].SHA256
}

func wantChanged(t *testing.T, got coordinator.ChangedPackages, want ...string) {
	t.Helper()
	all := map[string]bool{}
	for _, p := range got.Packages {
		all[p.Name+" "+p.LastReproduced+">"+p.Version] = true
	}
	wanted := map[string]bool{}
	for _, p := range want {
		wanted[p] = true
	}
	if diff := cmp.Diff(wanted, all); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got.Count != len(want) {
		t.Errorf("the list counts %d packages, want %d", got.Count, len(want))
	}
}

func TestPackagesThatNoLongerReproduceAreListed(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.reproduces("broken", "1.0")
	h.differs("broken", "2.0")
	h.differs("never", "1.0")
	h.differs("never", "2.0")
	h.reproduces("mended", "1.0")
	h.differs("mended", "2.0")
	h.reproduces("mended", "3.0")
	h.catalogue()
	wantChanged(t, decode[dashboard.Indexes](h, "/api/v1/indexes").NoLongerReproduced, "broken 1.0>2.0")
	wantText(t, h.page("/indexes"), "No longer reproduced", `<a href="/packages/broken">broken</a>`)
}

func TestExemptPackagesThatReproduceAreListed(t *testing.T) {
	t.Parallel()
	h := fixtureOf(t, storetest.Borrow(t), evidencetest.Options{Index: policy.IndexApt})
	now := attest.At(time.Now())
	for _, e := range []*attest.Envelope{
		h.world.ExemptNames(t, now-100, now.Add(time.Hour), "named", "linux", "ended"),
		h.world.ExemptNames(t, now-50, now-40, "ended"),
	} {
		testkit.Check(t, h.writer.ExemptNames(t.Context(), e.Digest(), testkit.Must(attest.ParseNameExemption(e.Payload)), 1, h.record(e)))
	}
	e := evidencetest.Exempt(t, h.world.Admins, now, now.Add(time.Hour), h.differs("driver", "1.0"))
	testkit.Check(t, h.writer.Exempt(t.Context(), e.Digest(), testkit.Must(attest.ParseApproval(e.Payload)), 1, h.record(e)))
	h.reproduces("linux", "1.0")
	h.differs("linux", "2.0")
	for _, name := range []string{"named", "driver", "ended", "other"} {
		h.reproduces(name, "2.0")
	}
	h.catalogue()
	wantChanged(t, decode[dashboard.Indexes](h, "/api/v1/indexes").ExemptButReproduced, "named >2.0", "driver >2.0")
	wantText(t, h.page("/indexes"), "Exempt, but reproduced", `<a href="/packages/driver">driver</a>`)
}
