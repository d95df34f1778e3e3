package signingkey

import (
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// ExistingOnDevice returns the key of a certificate, which a device holds already. It has no secret to use.
func ExistingOnDevice(c *openpgp.Certificate) *Existing {
	return &Existing{chosen: openpgp.SecretKey{Certificate: c}}
}

// ReadExistingCertificate is [ExistingOnDevice] for what gpg --export wrote. fingerprint names the key that signs, and may
// be empty unless several subkeys can. It refuses a certificate that is revoked or has expired.
func ReadExistingCertificate(file, fingerprint string) (*Existing, error) {
	data, err := userfile.ReadFile(file, openpgp.MaxPublishedFile)
	if err != nil {
		return nil, fmt.Errorf("reading certificate: %w", err)
	}
	wanted := normalizeFingerprint(fingerprint)
	if wanted == "" {
		if subkeys := signingSubkeys(data); len(subkeys) > 1 {
			return nil, fmt.Errorf("%s: %w", file, errSeveral(subkeys))
		}
	}
	c, err := ParseKey(file, data, wanted)
	if err == nil {
		err = checkValid(c)
	}
	if err != nil {
		return nil, withRepair(err, data, wanted)
	}
	return &Existing{chosen: openpgp.SecretKey{Certificate: c.Certificate(), Public: data}}, nil
}

func signingSubkeys(certificate []byte) (fingerprints []string) {
	for i, k := range openpgp.ListKeys(certificate) {
		if i > 0 && k.Signs {
			fingerprints = append(fingerprints, k.Fingerprint)
		}
	}
	return fingerprints
}

func checkValid(c Certificate) error {
	if end, ever := c.Certificate().Expires(); ever && !time.Now().Before(end) && !c.Revoked() {
		return fmt.Errorf("%s: the certificate expired on %s", c.File, end.Format(time.DateOnly))
	}
	return c.CheckNotRevoked()
}

// HasSecret reports whether the key came with its secret, so that it can be imported.
func (k *Existing) HasSecret() bool { return k.all != nil }
