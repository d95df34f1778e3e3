package setup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/pure/savedtext/savedtexttest"
	"github.com/reprosign/reprosign/internal/status/policydiff"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheFilesOfAJoinAreReadInEverySavedForm(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	invitation := Invitation{Bus: "nats://127.0.0.1:4222", Policy: w.Envelope}
	request := policydiff.JoinRequest{Key: evidencetest.WitnessKey(t, "other").VerifierKey, Operator: "other", URL: "https://witness.example.net"}
	for _, c := range []struct {
		kind string
		text []byte
		read func(path string) error
	}{
		{"invitation", testkit.Must(invitation.encode()), func(path string) error { _, _, err := readInvitation(path); return err }},
		{"request", testkit.Must(request.Encode()), func(path string) error { _, _, err := readRequest(path); return err }},
		{"settings to edit", []byte("name = 'a'\n[nats]\nurl = 'b'\n"), func(path string) error { _, err := readSettings(path); return err }},
	} {
		path := filepath.Join(t.TempDir(), "file")
		for form, saved := range savedtexttest.Forms(string(c.text)) {
			testkit.Check(t, os.WriteFile(path, saved, 0o600))
			if err := c.read(path); err != nil {
				t.Errorf("%s, %s: %v", c.kind, form, err)
			}
		}
	}
}
