package signingkey

import (
	"bytes"
	"crypto"
	"encoding/pem"
	"fmt"

	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

const (
	// X509Ending ends the name of an installation's file with an [X509] certificate.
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
	data, err := userfile.ReadFile(file, MaxX509File)
	if err != nil {
		return X509{}, fmt.Errorf("reading certificate: %w", err)
	}
	return ParseX509(file, data)
}

// ParseX509 is [ReadX509] for the content of a file.
func ParseX509(file string, data []byte) (X509, error) {
	if block, rest := pem.Decode(data); block != nil {
		if next, _ := pem.Decode(rest); next != nil || block.Type != certificateBlock {
			return X509{}, fmt.Errorf("%s is not exactly one PEM block %s; give the certificate of the signing key alone, without its chain or a private key", file, certificateBlock)
		}
		data = block.Bytes
	}
	c, err := authenticode.ParseCertificate(data)
	if err != nil {
		return X509{}, fmt.Errorf("%s: %w; Secure Boot requires the X.509 certificate of an RSA key, in PEM or DER", file, err)
	}
	return X509{c, file}, nil
}

// LooksLikeX509 tells the content of a file for [ParseX509] from OpenPGP.
func LooksLikeX509(data []byte) bool {
	const sequence = 0x30 // no OpenPGP packet begins so
	block, _ := pem.Decode(data)
	return block != nil && block.Type == certificateBlock || bytes.HasPrefix(data, []byte{sequence})
}

// PEM returns the certificate as text.
func (c X509) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: c.DER()})
}

// HasKey reports whether this is a certificate of a public key, which may be nil.
func (c X509) HasKey(public crypto.PublicKey) bool { return samePublic(c.PublicKey(), public) }

// CheckKey is [X509.HasKey] with an error, for the key with an id in the device.
func (c X509) CheckKey(id string, public crypto.PublicKey) error {
	if !c.HasKey(public) {
		return fmt.Errorf("key %q in the device is not the key of %s; check its id", id, c.File)
	}
	return nil
}

// FindX509 returns the first table whose certificate can be read and matches.
func FindX509(keys []Key, matches func(X509) bool) (Key, X509, bool) {
	for _, k := range keys {
		if c, err := ReadX509(k.File); err == nil && matches(c) {
			return k, c, true
		}
	}
	return Key{}, X509{}, false
}
