package verify_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/client/verify"
)

func TestAFileVerifiesUnderTheNameThatItIsPublishedWith(t *testing.T) {
	t.Parallel()
	const sums = "hello@2.10-3@amd64@SHA256SUMS"
	r := evidencetest.New(t, evidencetest.Options{Files: []string{"a:1", "a~1", "hello-1~rc1.txt", sums}}).Release(t, 1)
	changes := map[string][]byte{}
	for i, published := range []string{"a.1", "a~1", "hello-1.rc1.txt", "SHA256SUMS"} {
		changes[r.Artifacts[i].Name] = nil
		changes[r.Artifacts[i].Name+".asc"] = nil
		changes[published] = r.Files[i]
		changes[published+".asc"] = openpgp.Armor(r.Signatures[i])
	}
	g := wantFailing(t, dist(t, r, changes), r, verify.Expected{}, map[string]string{"a.1": `under the name "a:1"`, "a.1.asc": "not verified"})
	if missing := g.Releases[0].Missing; len(missing) != 1 {
		t.Errorf("missing: %q", missing)
	}
	wantFailing(t, dist(t, r, nil), r, verify.Expected{}, map[string]string{sums: `under the name "SHA256SUMS"`, sums + ".asc": "not verified"})
}

func TestAListThatNoRebuilderHasCheckedIsComparedWithTheDecision(t *testing.T) {
	t.Parallel()
	for content, noted := range map[string]bool{"built": false, "other": true} {
		files := []string{attest.SHA256([]byte(content)).String() + "  app\n", "built"}
		o := evidencetest.Options{Files: []string{"SHA256SUMS", "app"}, Artifact: func(i int) []byte { return []byte(files[i]) }}
		r := evidencetest.New(t, o).Release(t, 1)
		caveats := wantFailing(t, dist(t, r, nil), r, verify.Expected{}, nil).Files[0].Caveats
		if strings.Contains(strings.Join(caveats, "\n"), "unchecked list: line 1") != noted {
			t.Errorf("a list of the %s file has the caveats %q", content, caveats)
		}
	}
}
