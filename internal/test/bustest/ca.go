package bustest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// CA is a certificate authority for TLS in tests.
type CA struct {
	File string // path of its certificate

	certificate *x509.Certificate
	key         ed25519.PrivateKey
}

// NewCA returns an authority whose certificates are valid for a year.
func NewCA(t testing.TB) *CA {
	t.Helper()
	public, key, err := ed25519.GenerateKey(nil)
	testkit.Check(t, err)
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: "site"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, public, key)
	testkit.Check(t, err)
	return &CA{File: writePEM(t, "CERTIFICATE", der), certificate: c, key: key}
}

// Issue creates a certificate for host, and returns the paths of the certificate and its
// key. If usages is empty, the certificate is valid for any purpose.
func (ca *CA) Issue(t testing.TB, host string, usages ...x509.ExtKeyUsage) (certificate, key string) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	testkit.Check(t, err)
	c := &x509.Certificate{DNSNames: []string{host}, ExtKeyUsage: usages, NotBefore: ca.certificate.NotBefore, NotAfter: ca.certificate.NotAfter}
	der, err := x509.CreateCertificate(rand.Reader, c, ca.certificate, public, ca.key)
	testkit.Check(t, err)
	return writePEM(t, "CERTIFICATE", der), writePEM(t, "PRIVATE KEY", testkit.Must(x509.MarshalPKCS8PrivateKey(private)))
}

func writePEM(t testing.TB, kind string, der []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file.pem")
	testkit.Check(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
	return file
}
