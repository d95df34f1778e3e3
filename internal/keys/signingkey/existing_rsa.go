package signingkey

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

var (
	errEncrypted = errors.New("the key is encrypted; pipe it from openssl pkey -in FILE, and pass --import-key /dev/stdin")
	errNoRSA     = errors.New("not an unencrypted RSA private key in PEM or DER; openssl pkey and openssl pkcs12 -nodes convert other forms")
)

// ReadRSA reads an RSA private key in PKCS #8 or PKCS #1 form, as PEM or DER. file must be
// a pipe, or accessible only to its owner. Certificates and text beside the key are
// ignored.
func ReadRSA(file string) (*rsa.PrivateKey, error) { return parseSecret(file, parseRSA) }

func parseRSA(data []byte) (*rsa.PrivateKey, error) {
	var keys []*pem.Block
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		defer clear(block.Bytes)
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			keys = append(keys, block)
		}
	}
	switch {
	case len(keys) == 0:
		return parseRSADER(data)
	case len(keys) > 1:
		return nil, fmt.Errorf("%d private keys; pass only the certificate's key", len(keys))
	case keys[0].Type == "ENCRYPTED PRIVATE KEY" || keys[0].Headers["DEK-Info"] != "":
		return nil, errEncrypted
	case keys[0].Type == "TSS2 PRIVATE KEY":
		return nil, errors.New("the key is bound to a TPM, and cannot leave it; enrol a new key")
	}
	return parseRSADER(keys[0].Bytes)
}

// parseRSADER parses an RSA private key in DER. It discards the parsers' errors, which may
// quote parts of the key.
func parseRSADER(der []byte) (*rsa.PrivateKey, error) {
	if private, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return private, nil
	}
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	private, isRSA := parsed.(*rsa.PrivateKey)
	if err != nil || !isRSA {
		return nil, errNoRSA
	}
	return private, nil
}
