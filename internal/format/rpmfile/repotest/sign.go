// Package repotest makes signed rpm packages, and their index, for tests.
package repotest

import (
	"bytes"
	"crypto"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// keyHolder names the key with which this package signs.
const keyHolder = "the vendor's own key"

var keyCreated = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

// Certificate returns the certificate of the key with which [SignAsOther] and [SignAsReprosign] sign.
var Certificate = sync.OnceValue(func() *openpgp.Certificate {
	draft := openpgp.NewCertificate{UserID: "Vendor <vendor@example.org>", Created: keyCreated, Lifetime: 60 * 365 * 24 * time.Hour}
	return testkit.Must(openpgp.Certify(draft, evidencetest.Ed25519(keyHolder)))
})

// SignAsOther signs a package as a vendor does without reprosign.
func SignAsOther(t testing.TB, pkg []byte) []byte {
	t.Helper()
	return sign(t, pkg, Certificate(), evidencetest.Ed25519(keyHolder), nil)
}

// SignAsReprosign signs a package as reprosign does, with notations that name the signer's
// decision to sign it. That decision is made up, and is in no log.
func SignAsReprosign(t testing.TB, pkg []byte) []byte {
	t.Helper()
	return SignAsReprosignWith(t, pkg, Certificate(), evidencetest.Ed25519(keyHolder))
}

// SignAsReprosignWith is [SignAsReprosign] with another key.
func SignAsReprosignWith(t testing.TB, pkg []byte, c *openpgp.Certificate, key crypto.Signer) []byte {
	t.Helper()
	return sign(t, pkg, c, key, evidence.Notations(evidencetest.Origin, attest.Digest{1}, attest.GroundQuorum, attest.Digest512{1}))
}

func sign(t testing.TB, pkg []byte, c *openpgp.Certificate, key crypto.Signer, notations []openpgp.Notation) []byte {
	t.Helper()
	p, err := rpmfile.Read(bytes.NewReader(pkg), int64(len(pkg)))
	testkit.Check(t, err)
	header := testkit.Must(io.ReadAll(p.Header()))
	signature, err := openpgp.SignBytes(c, key, header, openpgp.Options{Created: c.ValidFrom(), Notations: notations})
	testkit.Check(t, err)
	return testkit.Must(io.ReadAll(testkit.Must(p.Signed(signature))))
}
