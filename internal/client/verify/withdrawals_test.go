package verify_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheNoticesOfItsRepositoryStopAFile(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{}).Release(t, 1)
	bundle, trust := writeBundle(t, r.Bundle(t)), evidence.Trust{Policy: r.World.Envelope}
	suite := testkit.Must(evidence.Verify(r.Bundle(t), trust)).Request.Suite
	admin := r.World.Admins[0]
	withdrawing := func(file attest.Digest, key attest.SigningKey) []byte {
		w := attest.Withdrawal{Role: attest.RoleAdmin, By: key.Name(), File: file, Reason: "backdoor", At: 1}
		n := evidencelayout.Notices{Withdrawals: []evidencelayout.Withdrawal{{Statement: testkit.Must(w.Seal(key))}}}
		return testkit.Must(n.Encode())
	}
	for name, c := range map[string]struct {
		notices []byte
		want    int
	}{
		"the file":                    {withdrawing(r.Artifacts[0].SHA256, admin), failure.Unverified},
		"another file of its release": {withdrawing(r.Artifacts[1].SHA256, admin), failure.Unverified},
		"an unrelated file":           {withdrawing(attest.Digest{1}, admin), failure.OK},
		"signed by no admin":          {withdrawing(r.Artifacts[0].SHA256, r.World.Publisher), failure.OK},
		"damaged notices":             {[]byte("{"), failure.Unverified},
	} {
		root := t.TempDir()
		file := filepath.Join(root, "pool", r.Artifacts[0].Name)
		for path, content := range map[string][]byte{file: r.Files[0], filepath.Join(root, evidencelayout.NoticesPath(suite)): c.notices} {
			testkit.Check(t, os.MkdirAll(filepath.Dir(path), 0o700))
			testkit.Check(t, os.WriteFile(path, content, 0o600))
		}
		expected := verify.Expected{Withdrawals: &verify.Withdrawals{Trust: trust, Paths: []string{file}}}
		result := verify.Files([]string{file}, bundle, trust, verify.Options{Expected: expected})[0]
		if got := failure.StatusOf(result.Err()); got != c.want {
			t.Errorf("%s: status %d (%v), want %d", name, got, result.Err(), c.want)
		}
	}
}
