package saved

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/operate/admin"
	"github.com/reprosign/reprosign/internal/operate/approve"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
	"github.com/reprosign/reprosign/internal/status/policydiff"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func wrap(line, lineBreak string) string {
	return string(bytes.Join(slices.Collect(slices.Chunk([]byte(line), 64)), []byte(lineBreak)))
}

func TestARefusalNamesWhatAMailHasDoneToAOneLineFile(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	signed := string(testkit.Must(w.Envelope.Encode()))
	request := testkit.Must(policydiff.JoinRequest{Key: w.Publisher.VerifierKey}.Encode())
	readRequest := func(path string) (policydiff.JoinRequest, error) {
		return policydiff.ParseJoinRequest(testkit.Must(os.ReadFile(path)))
	}
	path := filepath.Join(t.TempDir(), "file")
	for _, f := range []file{
		kindOf("proposal", signed, admin.Recognize),
		kindOf("policy", signed, policyedit.Read),
		kindOf("approval", signed, approve.Read),
		kindOf("pinned policy", signed, config.LoadPolicy),
		kindOf("trust file", signed, verify.ReadTrust),
		kindOf("evidence", signed, verify.ReadEvidence),
		kindOf("request to join", strings.TrimSpace(string(request)), readRequest),
	} {
		for _, c := range []struct{ pasted, want string }{
			{wrap(f.text, "\n"), "line 1 is wrapped"},
			{wrap(f.text, "=\n"), "line 1 is wrapped"},
			{"> " + f.text, "line 1 is quoted with >"},
			{"You wrote:\n>> " + wrap(f.text, "\n>> "), "line 2 is quoted with >"},
			{"'" + f.text + "'", "stands in quotation marks"},
			{`"` + f.text + `"`, "stands in quotation marks"},
			{strings.ReplaceAll(f.text, "\"", "“"), "typographic"},
			{"Please sign:\n\n" + f.text, "begins in line 3"},
			{f.text + "\n\nThanks", "other text follows"},
			{f.text[:40], "cut off"},
			{f.text[40:], "beginning of the JSON is cut off"},
		} {
			testkit.Check(t, os.WriteFile(path, []byte(c.pasted+"\n"), 0o600))
			if _, err := f.read(path); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s %.30q: got %v, want %q", f.kind, c.pasted, err, c.want)
			}
		}
	}
}
