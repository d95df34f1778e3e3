package dashboard_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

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
