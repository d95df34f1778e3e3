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
	"github.com/reprosign/reprosign/internal/admin/approve"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func wrap(line, lineBreak string) string {
	return string(bytes.Join(slices.Collect(slices.Chunk([]byte(line), 64)), []byte(lineBreak)))
}

func TestAFileThatAMailHasDamagedIsRefusedWithAdvice(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	signed := string(testkit.Must(w.Envelope.Encode()))
	request := testkit.Must(policydiff.JoinRequest{Key: w.Publisher.VerifierKey}.Encode())
	path := filepath.Join(t.TempDir(), "file")
	for _, f := range []file{
		kindOf("proposal", signed, statement.Recognize),
		kindOf("policy", signed, policyedit.Read),
		kindOf("approval", signed, approve.Read),
		kindOf("pinned policy", signed, config.LoadPolicy),
		kindOf("trust file", signed, verify.ReadTrust),
		kindOf("evidence", signed, verify.ReadEvidence),
		kindOf("request to join", strings.TrimSpace(string(request)), policydiff.ReadJoinRequest),
	} {
		for _, pasted := range []string{
			wrap(f.text, "\n"),
			wrap(f.text, "=\n"),
			"> " + f.text,
			"You wrote:\n>> " + wrap(f.text, "\n>> "),
			"'" + f.text + "'",
			`"` + f.text + `"`,
			strings.ReplaceAll(f.text, "\"", "“"),
			"Please sign:\n\n" + f.text,
			"```\n" + f.text + "\n```",
			f.text + "\n\nThanks",
			f.text[:40],
			f.text[40:],
		} {
			testkit.Check(t, os.WriteFile(path, []byte(pasted+"\n"), 0o600))
			want := "get it again as an attachment"
			if strings.HasPrefix(pasted, "```") {
				want = "code fence: remove it"
			}
			if _, err := f.read(path); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s %.30q: got %v", f.kind, pasted, err)
			}
		}
	}
}
