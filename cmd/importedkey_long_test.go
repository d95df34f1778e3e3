//go:build long

package cmd_test

import (
	"crypto"
	"crypto/rsa"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/signer"
)

func TestLongASuiteIsSignedByTheSubkeyOfAnOldCertificate(t *testing.T) {
	t.Parallel()
	keys, err := openpgp.ParseSecretKeys(exportedSubkey(t), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	subkey := keys[1]
	err = subkey.Use(nil, func(private crypto.Signer) error {
		if _, ok := private.(*rsa.PrivateKey); !ok {
			t.Fatalf("the subkey is a %T", private)
		}
		h := newHouse(t, houseOptions{also: []signer.Certificate{{Certificate: subkey.Certificate, Key: oldKey{private}}}, change: func(p *policy.Policy) {
			c := p.Suites[0].Certificates[0]
			c.Fingerprint = subkey.Fingerprint
			p.Suites[0].Certificates = append(p.Suites[0].Certificates, c)
			slices.SortFunc(p.Suites[0].Certificates, func(a, b policy.Certificate) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
		}})
		releases, builds := h.several(t, 1)
		h.voteAll(t, releases[0], builds[0])
		h.wantSignedBy(t, releases[0], builds[0], h.Certificate.Fingerprint(), subkey.Fingerprint)
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
