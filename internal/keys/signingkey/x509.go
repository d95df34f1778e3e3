package signingkey

import (
	"bytes"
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
	"github.com/reprosign/reprosign/internal/base/userfile"
)

const (
	// X509Ending is the extension of an installation's files with [X509] certificates.
	X509Ending = ".crt"
	// MaxX509File is the size in bytes of the largest such file. It has room for the text that openssl puts before PEM.
	MaxX509File = 64 << 10

	certificateBlock = "CERTIFICATE"
)

// X509 is a certificate for Secure Boot and the file that it is from.
type X509 struct {
	*authenticode.Certificate

	File string
}

// ReadX509 reads a file with one certificate, in PEM or DER.
func ReadX509(file string) (X509, error) {
	data, err := userfile.ReadDecoded(file, MaxX509File)
	if err != nil {
		return X509{}, fmt.Errorf("reading certificate: %w", err)
	}
	return ParseX509(file, data)
}

// ParseX509 is like [ReadX509], but takes the file's content as data.
func ParseX509(file string, data []byte) (X509, error) {
	if block, rest := pem.Decode(data); block != nil {
		if next, _ := pem.Decode(rest); next != nil || block.Type != certificateBlock {
			return X509{}, fmt.Errorf("%s is not exactly one PEM block %s; pass only the certificate of the signing key, without its chain or a private key", file, certificateBlock)
		}
		data = block.Bytes
	}
	c, err := authenticode.ParseCertificate(data)
	if err != nil {
		return X509{}, fmt.Errorf("%s: %w; Secure Boot requires the X.509 certificate of an RSA key, in PEM or DER", file, err)
	}
	return X509{c, file}, nil
}

// LooksLikeX509 reports whether data looks like an X.509 certificate in PEM or DER, rather
// than OpenPGP data.
func LooksLikeX509(data []byte) bool {
	const sequence = 0x30 // begins every certificate in DER, and no OpenPGP packet
	block, _ := pem.Decode(data)
	isPEM := block != nil && block.Type == certificateBlock
	isDER := bytes.HasPrefix(data, []byte{sequence})
	return isPEM || isDER
}

// PEM returns the certificate as text.
func (c X509) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: c.DER()})
}

// HasKey reports whether public, which may be nil, is the certificate's key.
func (c X509) HasKey(public crypto.PublicKey) bool { return samePublic(c.PublicKey(), public) }

// CheckKey returns an error unless public, the device's key with the given id, is the
// certificate's key.
func (c X509) CheckKey(id string, public crypto.PublicKey) error {
	if !c.HasKey(public) {
		return fmt.Errorf("key %q in the device is not the key of %s; check its id", id, c.File)
	}
	return nil
}

// FindX509 returns the first of keys whose certificate can be read and satisfies matches,
// together with that certificate.
func FindX509(keys []Key, matches func(X509) bool) (Key, X509, bool) {
	for _, k := range keys {
		if c, err := ReadX509(k.File); err == nil && matches(c) {
			return k, c, true
		}
	}
	return Key{}, X509{}, false
}

// maxSubject is the length in characters of the longest common name (RFC 5280, appendix A).
const maxSubject = 64

// CheckSubject returns an error if a text cannot be the common name of a certificate.
func CheckSubject(name string) error {
	lengthFits := strings.TrimSpace(name) != "" && utf8.RuneCountInString(name) <= maxSubject
	printable := utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl)
	if !lengthFits || !printable {
		return fmt.Errorf("the certificate's name %q is not 1 to %d printable characters; pass a name with --subject, such as 'Example Secure Boot'", name, maxSubject)
	}
	return nil
}

// SelfSign creates a self-signed Secure Boot certificate for signer, which must be an RSA
// key. subject must pass [CheckSubject].
//
// The certificate does not expire. Firmware ignores the dates, and a new certificate would
// have to be enrolled on every machine.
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
		NotAfter:           time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC), // no expiry: RFC 5280, section 4.1.2.5
		SignatureAlgorithm: x509.SHA256WithRSA,

		BasicConstraintsValid: true, // with IsCA false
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
	// ID names the key in the device, and Subject is the certificate's common name.
	ID, Subject string
	Out         string // a new file
	Request     bool   // write a request to a certificate authority instead
}

// CertifyX509 writes a self-signed Secure Boot certificate for a key in the device, and
// prints its fingerprint. If opts.Request is set, it writes a certificate signing request
// instead.
func (y Ceremony) CertifyX509(ctx context.Context, opts CertifyX509Options) error {
	if err := CheckSubject(opts.Subject); err != nil {
		return err
	}
	if err := checkNew(opts.Out); err != nil {
		return err
	}
	signer, err := y.OpenSecureBoot(ctx, opts.ID)
	if err != nil {
		return err
	}
	k := deviceKey{signer, opts.ID}
	if opts.Request {
		return y.requestX509(k, opts)
	}
	c, err := SelfSign(y.recordingKey(k, "certificate"), opts.Subject, y.Now)
	if err != nil {
		return err
	}
	if err := write(durable.File{Path: opts.Out, Data: c.PEM(), Mode: public}); err != nil {
		return err
	}
	y.notef("%s contains the certificate; name it and key = %q in a table [[secure_boot]] of the signer's settings, "+
		"and pass it to reprosign secure-boot enable with --certificate", opts.Out, opts.ID)
	_, err = fmt.Fprintln(y.Out, c.Fingerprint())
	return err
}

func (y Ceremony) requestX509(k deviceKey, opts CertifyX509Options) error {
	template := &x509.CertificateRequest{Subject: pkix.Name{CommonName: opts.Subject}, SignatureAlgorithm: x509.SHA256WithRSA}
	der, err := x509.CreateCertificateRequest(rand.Reader, template, y.recordingKey(k, "certificate request"))
	if err != nil {
		return fmt.Errorf("signing the request: %w", err)
	}
	if err := write(durable.File{Path: opts.Out, Data: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}), Mode: public}); err != nil {
		return err
	}
	y.notef("%s contains the request; pass the certificate that your authority issues to reprosign secure-boot enable with --certificate", opts.Out)
	return nil
}
