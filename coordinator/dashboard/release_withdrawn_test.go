package dashboard_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// withdrawFile has an admin withdraw a file.
func (h *fixture) withdrawFile(file attest.Digest) attest.Withdrawal {
	h.t.Helper()
	w := attest.Withdrawal{Role: attest.RoleAdmin, By: "admin-1", File: file, Reason: "a <b>backdoor</b>", At: attest.At(time.Now())}
	e, err := w.Seal(h.world.Admins[0])
	testkit.Check(h.t, err)
	testkit.Check(h.t, h.writer.WithdrawFile(h.t.Context(), w, e, h.recordAs(attest.RecordWithdrawal, e)))
	h.publish()
	return w
}

func TestAWithdrawnFileIsShownAsSuchAndNotAsExempt(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.exempt("firmware", time.Hour)
	file := attest.SHA256([]byte("firmware"))
	w := h.withdrawFile(file)

	wantText(t, h.page("/log"), "A file was withdrawn: "+file.Short())
	wantText(t, h.page("/indexes"), "Withdrawn files", file.String(), w.Reason)
	wantNoText(t, h.page("/indexes"), "Exempt by the admins")
	page := h.get("/artifacts/" + file.String()).header.Get("Location")
	wantText(t, h.page(page), "This file was withdrawn", "Admin admin-1 gave this reason: "+w.Reason)
	a := h.get("/api/v1/artifacts/" + file.String())
	wantText(t, a.body, "This file was withdrawn by admin admin-1")
	if a.status != http.StatusNotFound {
		t.Errorf("status %d", a.status)
	}
	for _, other := range []attest.Digest{{}, {1}} {
		wantText(t, h.page("/search?q="+other.String()), "No file, release or statement here has this digest.")
	}
}

func TestTheEvidenceOfAWithdrawnFileIsGoneEvenForCaches(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	b := h.buildOf("1.0")
	n := h.signed("1.0", b, nil)
	path := "/api/v1/artifacts/" + b.artifacts[0].SHA256.String() + "/evidence"
	before := h.get(path)
	h.withdrawFile(b.artifacts[0].SHA256)
	after := h.get(path, "If-None-Match", before.header.Get("ETag"))
	if after.status != http.StatusGone {
		t.Errorf("status %d, want 410", after.status)
	}
	for want, response := range map[string]httpResponse{"no-cache": before, "no-store": after} {
		if got := response.header.Get("Cache-Control"); got != want {
			t.Errorf("the response with status %d has Cache-Control %q, want %s", response.status, got, want)
		}
	}
	h.expectStatus(http.StatusOK, "/api/v1/releases/"+n.ID.String()+"/evidence") // Monitors need it.
}
