package config

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"

	"github.com/reprosign/reprosign/internal/base/userfile"
)

// maxAuthority is the largest size of a file with certificate authorities, in bytes. The limit is
// large enough for the CA bundle of a distribution.
const maxAuthority = 256 << 10

// ReadAuthority returns the certificates in a PEM file. It omits all other blocks, such as
// a private key, so the result is safe to share.
func ReadAuthority(path string) ([]byte, error) {
	data, err := userfile.ReadSaved(path, maxAuthority)
	if err != nil {
		return nil, err
	}
	var certificates []byte
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		}
	}
	if !x509.NewCertPool().AppendCertsFromPEM(certificates) {
		return nil, fmt.Errorf("%s contains no certificate in PEM format", path)
	}
	return certificates, nil
}
