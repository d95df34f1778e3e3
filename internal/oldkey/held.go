package oldkey

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/signingkey"
)

// Held returns the key of a certificate, which a device holds already. It has no secret to use.
func Held(c *openpgp.Certificate) *Key { return &Key{chosen: openpgp.SecretKey{Certificate: c}} }

// ReadCertificate is [Held] for what gpg --export wrote. It refuses a certificate that is revoked or
// has expired, and one in which another key than that of fingerprint signs, unless that is empty.
func ReadCertificate(file, fingerprint string) (*Key, error) {
	published, err := signingkey.Read(file)
	if err != nil {
		return nil, err
	}
	if err := published.CheckNotRevoked(); err != nil {
		return nil, err
	}
	c := published.Certificate()
	if wanted := strings.ToUpper(strings.ReplaceAll(fingerprint, " ", "")); wanted != "" && wanted != c.Fingerprint() {
		return nil, fmt.Errorf("%s: key %s signs in this certificate; export the other one alone: gpg --export '%s!'", file, c.Fingerprint(), wanted)
	}
	if end, ever := c.Expires(); ever && !time.Now().Before(end) {
		return nil, fmt.Errorf("%s: the certificate expired on %s; extend it with gpg --quick-set-expire, and export it again", file, end.Format(time.DateOnly))
	}
	return Held(c), nil
}

// HasSecret reports whether the key came with its secret, so that it can be imported.
func (k *Key) HasSecret() bool { return k.all != nil }
