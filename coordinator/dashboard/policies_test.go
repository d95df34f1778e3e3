package dashboard_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

func TestAPolicyThatTheDashboardCannotReadTakesOnlyItsOwnPagesAway(t *testing.T) {
	t.Parallel()
	h := newHouse(t)
	before := h.open("hello", "1.0")
	next := h.world.Policy
	next.Serial, next.Previous = 2, h.world.Version.Digest
	later := h.world.SealLater(t, next, evidencetest.LaterFormat())
	must(t, h.writer.AddPolicy(t.Context(), 2, later.Digest(), later, h.record(later)))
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
