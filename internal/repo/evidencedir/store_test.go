package evidencedir

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestEvidenceIsServedOnlyForItsOwnFileAndSuite(t *testing.T) {
	content := []byte("package")
	w := evidencetest.New(t, evidencetest.Options{Artifacts: 1, Artifact: func(int) []byte { return content }})
	f := &evidencefile.File{Release: w.Release(t, 1).Bundle(t)}
	trust := evidence.Trust{Policy: w.Envelope}
	for _, c := range []struct {
		suite string
		file  attest.Digest
		want  error
	}{
		{evidencetest.Suite, attest.SHA256(content), nil},
		{evidencetest.Suite, attest.SHA256(nil), evidence.ErrNotVerified},
		{"other", attest.SHA256(content), evidence.ErrNotVerified},
	} {
		u := &update{dir: &directory{suite: c.suite}, chain: testkit.Must(trust.Chain()), batch: evidence.NewBatch(trust)}
		if _, err := u.verify(f, []attest.Digest{c.file}); !errors.Is(err, c.want) {
			t.Errorf("file %s in suite %s: got %v, want %v", c.file.Short(), c.suite, err, c.want)
		}
	}
}
