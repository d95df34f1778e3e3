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

func TestLateDissentNeedsAttentionUntilTheReleaseIsWithdrawn(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	release := h.open("hello", "1.0")
	for i := range threshold {
		h.vote(release.ID, i, build(t, "same", "hello_1.0_amd64.deb"))
	}
	h.decide()
	h.publish()
	h.sign()

	h.vote(release.ID, threshold, build(t, "other", "hello_1.0_amd64.deb"))
	h.reword()
	first := h.page("/")
	wantText(t, first, "Dissent", "operator-4 built different files.", "If the agreed files may be wrong, withdraw the release.")

	h.withdraw(release)
	h.server = serve(t, h.reader, h.logged) // a board remembers its first page for a while
	wantNoText(t, h.page("/"), "Dissent")
}

func TestTheFirstPageShowsWarningsAndEveryPageWhatStopsSigning(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	testkit.Check(t, h.writer.PublishFindings(t.Context(), []health.Finding{
		{Level: health.Warning, Topic: health.Certificate, Text: "certificate <b>.asc expires", Advice: "run `key extend <b>.asc` soon"},
		health.Forked("the signer is ahead"),
		{Level: health.Stopped, Topic: health.Device, Text: "the device is locked", Advice: "docs/operate/hsm.md says what to do"},
	}))
	wantText(t, h.page("/"), "Certificate <b>.asc expires.", "Run <code>key extend <b>.asc</code> soon.", "Log forked: the signer is ahead.")
	wantNoText(t, h.page("/"), "<b>.asc")
	other := h.page("/releases")
	wantText(t, other, "Nothing can be signed", "Log forked: the signer is ahead.", "<code>reprosign restore --in-place</code>")
	wantText(t, other, "The device is locked.", "docs/operate/hsm.md says what to do.")
	wantNoText(t, other, "key extend")
}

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
