package signingkey

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/words"
)

// RevokeOptions says how a certificate is revoked.
type RevokeOptions struct {
	Certificate string
	// Stored is a file with a revocation. If it is empty, the device makes one with Reason.
	Stored string
	Reason openpgp.Reason
	Out    string // new file
}

// Revoke writes a certificate with its revocation to a private file, and lists what the key signed.
// The revocation has no effect until that file is given to the signer and to users.
func (y Ceremony) Revoke(ctx context.Context, r RevokeOptions) error {
	c, err := y.current(r.Certificate)
	if err != nil {
		return err
	}
	if was, revoked := c.Revocation(); revoked && r.Stored == "" && (!was.Reason.KeepsEarlier() || r.Reason.KeepsEarlier()) {
		return fmt.Errorf("certificate %s is %s already; --list shows what it signed", c.File, c.Validity())
	}
	if err := checkNew(r.Out); err != nil {
		return err
	}
	addition, err := y.revocation(ctx, c, r)
	if err != nil {
		return err
	}
	if c, err = c.merge(cmp.Or(r.Stored, c.File), addition); err != nil {
		return err
	}
	revocation, revoked := c.Revocation()
	if !revoked {
		return fmt.Errorf("%s contains no revocation of certificate %s; name the revocation certificate, or what gpg --export writes after the revocation", r.Stored, c.File)
	}
	c.File = r.Out
	if err := write(c.asFile(private)); err != nil {
		return err
	}
	if err := y.listSigned(c.Fingerprint()); err != nil { // the revocation may be urgent
		y.notef("warning: %v", err)
	}
	y.notef("%s: certificate %s is %s.\n%s", c.File, c.name(), c.Validity(), consequences(revocation.Reason))
	y.reportOthers(c, addition)
	y.notef("Nothing has changed yet. Keep the file private until you revoke the key: a revocation cannot be undone.")
	y.advisePublishing(c)
	why := "If the policy still names the key, new releases will wait for it. Add the next key (docs/operate/stolen-key.md), and remove this one"
	if y.Policy().ApprovedUses(c.Fingerprint()) > 0 {
		why = "When the policy has the next key for approvals (docs/operate/signing-key.md), remove this one"
	}
	y.notef("%s:\n  reprosign policy edit --remove-certificate %s --key KEY", why, c.Fingerprint())
	return nil
}

// reportOthers names the signer's other keys that a certificate revokes, and warns of those that only
// the additions revoke: the certificate has no place for another subkey.
func (y Ceremony) reportOthers(c Certificate, additions ...[]byte) {
	var given openpgp.Revocations
	for _, addition := range additions {
		given.Collect(addition)
	}
	known := Revocations(y.Keys, y.State)
	known.Collect(c.Binary())
	for _, k := range y.Keys {
		switch other, err := Read(k.File); {
		case err != nil || other.Fingerprint() == c.Fingerprint() || other.Revoked() || !other.With(given).Revoked():
		case other.With(known).Revoked():
			y.notef("The revocation also holds for key %s. To list what it signed:\n  reprosign-signer key revoke %s --list", other.Fingerprint(), words.Shell(k.File))
		default:
			y.notef("warning: your file also revokes key %s, which still signs; run this command for %s too", other.Fingerprint(), k.File)
		}
	}
}

// revocation reads the stored one, or has the device make one.
func (y Ceremony) revocation(ctx context.Context, c Certificate, r RevokeOptions) ([]byte, error) {
	if r.Stored != "" {
		stored, err := readAddition(r.Stored)
		// In openpgp-revocs.d, gpg puts a text and a colon first, so that nobody imports the file by accident.
		if i := bytes.Index(stored, []byte("\n:-----BEGIN ")); i >= 0 {
			stored = stored[i+len("\n:"):]
		}
		return stored, err
	}
	if c.offline() {
		return nil, fmt.Errorf(`certificate %[1]s can be revoked only by its primary key, which is not in the HSM. Where that key is, run:
  gpg --edit-key %[2]s 'key %[3]s' revkey save
  gpg --armor --export %[2]s >revocation.asc
Then, here:
  reprosign-signer key revoke %[1]s --revocation revocation.asc --out %[4]s`, words.Shell(c.File), c.primary(), c.Fingerprint(), words.Shell(r.Out))
	}
	k, err := y.key(ctx, c)
	if err != nil {
		return nil, err
	}
	return openpgp.Revoke(c.Certificate(), y.use(k, "revocation"), openpgp.Revocation{Created: y.Now, Reason: r.Reason})
}

func consequences(reason openpgp.Reason) string {
	const clients = " apt 2 and pacman refuse every signature by a revoked key, so clients need the next key, and indexes signed by it, first."
	if reason.KeepsEarlier() {
		return "With this reason, signatures from before the revocation stay valid for sqv and apt 3." + clients
	}
	return "With this reason, all its signatures are invalid, also the earlier ones. Evidence still shows which of them the signer made." + clients
}
