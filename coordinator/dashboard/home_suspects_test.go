package dashboard_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// suspect stores a finding about some releases as a coordinator does, and returns the notice for it.
func (h *fixture) suspect(releases ...attest.Digest) dashboard.Notice {
	h.t.Helper()
	testkit.Check(h.t, h.writer.PublishFindings(h.t.Context(), []health.Finding{{
		Level: health.Warning, Topic: health.Releases, Name: health.SuspectName(releases),
		Text: "hello was not signed", Advice: "examine the machine",
	}}))
	return dashboard.Notice{What: "Suspected machine", Text: "hello was not signed.", Link: "/releases/" + releases[0].String()}
}

// wantNotices checks the notices that link to a release.
func (h *fixture) wantNotices(want ...dashboard.Notice) {
	h.t.Helper()
	got := slices.DeleteFunc(decode[dashboard.Home](h, "/api/v1/home").Attention, func(n dashboard.Notice) bool {
		return !strings.HasPrefix(n.Link, "/releases/")
	})
	if diff := cmp.Diff(want, got); diff != "" {
		h.t.Errorf("notices (-want +got):\n%s", diff)
	}
}

func TestASuspectNeedsAttentionAfterItsVersionIsSigned(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	refused := h.tampered("1.5")
	h.release("1.5")
	h.wantNotices(h.suspect(refused.ID))
}

func TestAWithdrawnReleaseIsNotRefusedButItsSuspectNeedsAttention(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.release("1.4")
	refused := h.tampered("1.5")
	h.withdraw(refused)
	h.catalogue()

	h.wantNotices(h.suspect(refused.ID))
	wantNoText(t, h.page("/"), "refused")
}

func TestNoReleaseOfASuspectHasASecondNotice(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	first, second := h.tampered("1.4"), h.tampered("1.5")
	h.wantNotices(h.suspect(first.ID, second.ID))
}

func TestCommandsThatAskTheDashboardDoNotWarnOfASuspect(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	notice := h.suspect(h.tampered("1.5").ID)
	client := testkit.Must(query.OpenDashboard(h.server.URL))
	for _, f := range client.Findings(t.Context()) {
		if f.Text == notice.Text {
			t.Errorf("commands print %+v", f)
		}
	}
}
