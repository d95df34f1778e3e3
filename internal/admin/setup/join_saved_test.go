package setup

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/format/savedtext/savedtexttest"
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

// reformat indents a JSON object as an editor does, and reverses the order of its members.
func reformat(t *testing.T, object []byte) string {
	t.Helper()
	var values map[string]jsontext.Value
	testkit.Check(t, json.Unmarshal(object, &values))
	var members []string
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(values))) {
		members = append(members, fmt.Sprintf("%q:%s", name, values[name]))
	}
	text := jsontext.Value("{" + strings.Join(members, ",") + "}")
	testkit.Check(t, text.Indent())
	return string(text) + "\n"
}

func TestTheFilesOfAJoinMayBeReformattedButNotChanged(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	path := filepath.Join(t.TempDir(), "file")
	save := func(text string) string {
		testkit.Check(t, os.WriteFile(path, savedtexttest.PowerShell(text), 0o600))
		return path
	}

	original := testkit.Must(Invitation{Bus: "nats://127.0.0.1:4222", Policy: w.Envelope}.encode())
	invitation := reformat(t, original)
	got, _, err := readInvitation(save(invitation))
	testkit.Check(t, err)
	if again := testkit.Must(got.encode()); !bytes.Equal(again, original) {
		t.Errorf("the invitation became %s", again)
	}

	original = testkit.Must(policydiff.JoinRequest{Key: evidencetest.WitnessKey(t, "other").VerifierKey, Operator: "other", URL: "https://witness.example.net"}.Encode())
	request := reformat(t, original)
	_, line, err := readRequest(save(request))
	testkit.Check(t, err)
	if line+"\n" != string(original) {
		t.Errorf("the request became %s", line)
	}

	// With a repeated member, a person might check one value while the program uses the other.
	for member, want := range map[string]string{`"schema": "x",`: "appears twice", `"note": "x",`: "unknown member"} {
		if _, _, err := readInvitation(save("{" + member + invitation[1:])); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("invitation with %s: got %v, want %q", member, err, want)
		}
		if _, _, err := readRequest(save("{" + member + request[1:])); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("request with %s: got %v, want %q", member, err, want)
		}
	}
}
