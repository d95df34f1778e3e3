package verify_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestASignatureFileOfARotationHasOneSignatureOrAll(t *testing.T) {
	t.Parallel()
	next := evidencetest.Certify(t, "next")
	w := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, policy.Certificate{Fingerprint: next.Fingerprint(), Use: policy.UseArtifacts})
	}})
	r := w.Release(t, 1)
	parts := r.Parts()
	parts.Certificates = append(parts.Certificates, next)
	for i, signature := range r.Sign(t, "next", next) {
		parts.Signatures = append(parts.Signatures, evidence.Signature{
			Artifact: r.Artifacts[i].Name, Certificate: next.Fingerprint(), Kind: attest.DetachedBinary, Signature: signature,
		})
	}
	b := testkit.Must(evidence.Build(parts))
	dir := t.TempDir()
	put := func(name string, data []byte) string {
		testkit.Check(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
		return filepath.Join(dir, name)
	}
	bundle := put("evidence", testkit.Must(b.Encode()))
	file := put(r.Artifacts[0].Name, r.Files[0])
	for name, test := range map[string]struct {
		signatures []byte
		accepted   bool
	}{
		"first":                    {b.Signatures[0].Signature, true},
		"second":                   {b.Signatures[1].Signature, true},
		"both":                     {slices.Concat(b.Signatures[0].Signature, b.Signatures[1].Signature), true},
		"one is over another file": {slices.Concat(b.Signatures[0].Signature, b.Signatures[2].Signature), false},
	} {
		results := verify.Files([]string{file}, bundle, evidence.Trust{Policy: w.Envelope}, verify.Options{Signature: put("signature", openpgp.Armor(test.signatures))})
		if err := results[0].Err(); (err == nil) != test.accepted {
			t.Errorf("%s: got error %v", name, err)
		}
	}
}
