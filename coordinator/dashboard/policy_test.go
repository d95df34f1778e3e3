package dashboard_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// loosen stores a second policy that permits more than the first.
func (h *fixture) loosen() policy.Policy {
	t := h.t
	t.Helper()
	next := h.world.Policy
	next.Serial, next.Previous, next.Suites = 2, h.world.Version.Digest, slices.Clone(next.Suites)
	next.Suites[0].Retries++
	next.Suites[0].Kinds = append([]string{"<i>"}, next.Suites[0].Kinds...)
	next.Signers = slices.Clone(next.Signers)
	next.Signers[0].Key = evidencetest.P256Key(t, "another signer", next.Signers[0].Key.Name()).VerifierKey
	joins := next.Rebuilders[0]
	joins.Key, joins.NATS = evidencetest.Ed25519Key(t, "rebuilder", "gamma").VerifierKey, evidencetest.NATSUser("gamma")
	next.Rebuilders = append(slices.Clone(next.Rebuilders), joins)
	sealed := h.world.Seal(t, next)
	testkit.Check(t, h.writer.AddPolicy(t.Context(), 2, sealed.Digest(), sealed, h.record(sealed)))
	return next
}

func TestThePageOfAPolicyShowsWhatLoosensFirst(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	next := h.loosen()
	page := h.page("/policies/2")
	wantText(t, page, "<b>Looser:</b> suite stable: kinds gains <i>", policydiff.KeyChecksum(next.Signers[0].Key.String()))
	wantNoText(t, page, "<i>")
	if looser, other := strings.Index(page, "<b>Looser:</b> suite stable: retries"), strings.Index(page, "<li>serial changes from 1 to 2"); looser < 0 || other < looser {
		t.Errorf("the loosening change is at %d, another one at %d", looser, other)
	}
	wantText(t, h.get("/api/v1/policies/2").body, `"changes"`)
}

func TestThePagesOfPoliciesLinkToEachOtherOverSkippedSerials(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	restored := h.world.Policy
	restored.Serial = 20270116080220
	restored.Previous = h.world.Version.Digest
	sealed := h.world.Seal(t, restored)
	testkit.Check(t, h.writer.AddPolicy(t.Context(), restored.Serial, sealed.Digest(), sealed, h.record(sealed)))
	wantText(t, h.page("/policies/1"), `rel="next" href="/policies/20270116080220"`)
	wantText(t, h.page("/policies/20270116080220"), `rel="prev" href="/policies/1"`)
}

func TestAPolicyThatTheDashboardCannotReadTakesOnlyItsOwnPagesAway(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	before := h.open("hello", "1.0")
	next := h.world.Policy
	next.Serial, next.Previous = 2, h.world.Version.Digest
	later := h.world.SealLater(t, next, evidencetest.LaterFormat())
	testkit.Check(t, h.writer.AddPolicy(t.Context(), 2, later.Digest(), later, h.record(later)))
	h.world.Version.Digest, h.world.Version.Serial = later.Digest(), 2
	after := h.open("hello", "2.0")
	h.publish()

	if a := h.get("/releases/" + before.ID.String()); a.status != http.StatusOK {
		t.Errorf("release under the policy before: status %d", a.status)
	}
	for _, path := range []string{"/releases/" + after.ID.String(), "/log"} {
		if a := h.get(path); a.status != http.StatusServiceUnavailable || !strings.Contains(a.body, "have to install the same version as the coordinators") {
			t.Errorf("%s: status %d, %s", path, a.status, a.body)
		}
	}
	if said := h.logged.String(); !strings.Contains(said, "level=ERROR") || !strings.Contains(said, evidencetest.LaterAdvice()) {
		t.Errorf("the log does not say what to install: %s", said)
	}
}
