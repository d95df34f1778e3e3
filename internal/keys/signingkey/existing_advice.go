package signingkey

import (
	"crypto/rsa"
	"fmt"
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// Describe writes to w which key will sign, which other keys of the exported file are not
// imported into the signing device, and any warnings about the key.
func (k *Existing) Describe(w io.Writer) {
	c := k.Certificate()
	what := "the primary key"
	if c.Fingerprint() != c.PrimaryFingerprint() {
		what = "a subkey of " + c.PrimaryFingerprint()
	}
	fmt.Fprintf(w, "%s will sign; it is %s, and belongs to %q\n", c.Fingerprint(), what, strings.Join(c.UserIDs(), ", "))
	for _, other := range k.all {
		if other.Fingerprint != c.Fingerprint() {
			fmt.Fprintf(w, "%s is not imported\n", other.Fingerprint)
		}
	}
	if public, ok := c.SigningKey().(*rsa.PublicKey); ok && public.N.BitLen() < openpgp.RSABits {
		fmt.Fprintf(w, "warning: RSA key of %d bits: acceptable for now, but plan to replace it with a key that is generated in the device\n", public.N.BitLen())
	}
	if err := c.CheckRPM(); err != nil {
		fmt.Fprintf(w, "warning: %v; apt and pacman accept it\n", err)
	}
}

// Advise writes to w the steps that the operator must take by hand after the key has moved
// to the device.
func (k *Existing) Advise(w io.Writer) {
	c := k.Certificate()
	end := "The certificate does not expire"
	if expires, hasExpiry := c.Expires(); hasExpiry {
		end = "The certificate expires on " + expires.Format("2006-01-02")
	}
	how := "reprosign-signer key extend and key revoke work with the HSM alone"
	if c.Fingerprint() != c.PrimaryFingerprint() {
		how = "Keep the primary key " + c.PrimaryFingerprint() + " offline: only it can extend or revoke the certificate"
	}
	fmt.Fprintf(w, `- %s. %s. Never replace the certificate by an export of gpg, which invalidates earlier signatures; use reprosign-signer key merge.
- Store a revocation certificate in a safe place (gpg --gen-revoke %s).
- Make a backup of the device, and test that it can be restored. Without a backup, the key is lost when the device breaks.
- When the signer makes all signatures with this key, destroy every other copy of it. Until then, anybody who has a copy can sign anything, and neither the log nor the device shows it.
  Copies can be in the file that was imported, the server's GNUPGHOME, backups and snapshots, CI secrets, and on the machines of other admins.
For details see docs/operate/hsm.md, "A key that users trust already".
`, end, how, c.PrimaryFingerprint())
}
