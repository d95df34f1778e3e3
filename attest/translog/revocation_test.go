package translog_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

func TestARevocationCountsOnlyIfItVerifiesAgainstItsCertificate(t *testing.T) {
	ann, bob := evidencetest.Certify(t, "ann"), evidencetest.Certify(t, "bob")
	own := evidencetest.Revoke(t, ann, evidencetest.Ed25519("openpgp ann"))
	damaged := slices.Clone(own)
	damaged[len(damaged)-1] ^= 1
	for name, test := range map[string]struct {
		signature []byte
		counts    bool
	}{
		"its own":           {own, true},
		"of another key":    {evidencetest.Revoke(t, bob, evidencetest.Ed25519("openpgp bob")), false},
		"damaged":           {damaged, false},
		"cut off":           {own[:len(own)-1], false},
		"with another one":  {slices.Concat(own, own), false},
		"no OpenPGP packet": {[]byte("revoked"), false},
		"a certificate":     {ann.Binary(), false},
	} {
		t.Run(name, func(t *testing.T) {
			w := evidencetest.New(t, evidencetest.Options{})
			w.AppendRevocation(t, ann, test.signature)
			f, facts := follow(t, w)
			if problem := facts[len(facts)-1].Problem; (problem == "") != test.counts {
				t.Errorf("the entry's problem is %q", problem)
			}
			if got := f.Revoked(ann.Fingerprint()); got != test.counts {
				t.Errorf("revoked: %t", got)
			}
			if got := relearn(t, w, facts).Revoked(ann.Fingerprint()); got != test.counts {
				t.Errorf("revoked by the stored facts: %t", got)
			}
			if f.Revoked(bob.Fingerprint()) {
				t.Error("another certificate is revoked")
			}
		})
	}
}
