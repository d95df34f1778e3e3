package signingkey

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// maxSubject is the length in characters of the longest common name (RFC 5280, appendix A).
const maxSubject = 64

// CheckSubject says why a text cannot be the common name of a certificate.
func CheckSubject(name string) error {
	if strings.TrimSpace(name) == "" || !utf8.ValidString(name) || utf8.RuneCountInString(name) > maxSubject || strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("the certificate's name %q is not 1 to %d printable characters; give one with --subject, such as 'Example Secure Boot'", name, maxSubject)
	}
	return nil
}

// SelfSign has an RSA key sign its own certificate for Secure Boot. The subject must pass [CheckSubject].
//
// The certificate does not expire. Firmware ignores the dates, and a new certificate would have to
// be enrolled on every machine.
func SelfSign(signer crypto.Signer, subject string, now time.Time) (X509, error) {
	public, err := x509.MarshalPKIXPublicKey(signer.Public())
	if err != nil {
		return X509{}, err
	}
	id := sha256.Sum256(public)
	template := &x509.Certificate{
		Subject:            pkix.Name{CommonName: subject},
		SubjectKeyId:       id[:20],                                                     // the usual length
		NotBefore:          now.AddDate(0, 0, -1),                                       // for clocks that are behind
		NotAfter:           time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC), // RFC 5280, section 4.1.2.5
		SignatureAlgorithm: x509.SHA256WithRSA,

		BasicConstraintsValid: true, // and it is no authority
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageCodeSigning},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, signer.Public(), signer)
	if err != nil {
		return X509{}, fmt.Errorf("signing the certificate: %w", err)
	}
	c, err := authenticode.ParseCertificate(der)
	return X509{Certificate: c}, err
}

// CertifyX509Options describes a certificate for Secure Boot, of a key in the device.
type CertifyX509Options struct {
	ID, Subject string
	Out         string // a new file
	Request     bool   // write a request to a certificate authority instead
}

// CertifyX509 has a key sign its certificate, whose fingerprint it prints, or a request for one.
func (y Ceremony) CertifyX509(ctx context.Context, n CertifyX509Options) error {
	if err := cmp.Or(CheckSubject(n.Subject), checkNew(n.Out)); err != nil {
		return err
	}
	signer, err := y.OpenSecureBoot(ctx, n.ID)
	if err != nil {
		return err
	}
	k := deviceKey{signer, n.ID}
	if n.Request {
		return y.requestX509(k, n)
	}
	c, err := SelfSign(y.use(k, "certificate"), n.Subject, y.Now)
	if err != nil {
		return err
	}
	if err := write(durable.File{Path: n.Out, Data: c.PEM(), Mode: public}); err != nil {
		return err
	}
	y.notef("%s contains the certificate; name it and key = %q in a table [[secure_boot]] of the signer's settings, "+
		"and give it to reprosign secure-boot enable with --certificate", n.Out, n.ID)
	_, err = fmt.Fprintln(y.Out, c.Fingerprint())
	return err
}

func (y Ceremony) requestX509(k deviceKey, n CertifyX509Options) error {
	template := &x509.CertificateRequest{Subject: pkix.Name{CommonName: n.Subject}, SignatureAlgorithm: x509.SHA256WithRSA}
	der, err := x509.CreateCertificateRequest(rand.Reader, template, y.use(k, "certificate request"))
	if err != nil {
		return fmt.Errorf("signing the request: %w", err)
	}
	if err := write(durable.File{Path: n.Out, Data: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}), Mode: public}); err != nil {
		return err
	}
	y.notef("%s contains the request; give the certificate that your authority issues to reprosign secure-boot enable with --certificate", n.Out)
	return nil
}
