package dashboard_test

import "testing"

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
