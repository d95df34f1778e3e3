package signingkey

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/attest/openpgp"
)

// Revoking says how a certificate is revoked.
type Revoking struct {
	Certificate string
	// Stored is a file with a revocation. If it is empty, the device makes one with Reason.
	Stored string
	Reason openpgp.Reason
	Out    string // new file
}

// Revoke writes a certificate with its revocation to a private file, and lists what the key signed.
// The revocation has no effect until that file is given to the signer and to users.
func (y Ceremony) Revoke(ctx context.Context, r Revoking) error {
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
	if c, err = y.revoked(ctx, c, r); err != nil {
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
	y.notef("Nothing has changed yet. Keep the file private until you revoke the key: a revocation cannot be undone.")
	y.advisePublishing(c)
	why := "If the policy still names the key, remove it, or new releases will wait for it"
	if y.Policy().ApprovedUses(c.Fingerprint()) > 0 {
		why = "When the policy has the next key for approvals (docs/operate/approvals.md), remove this one"
	}
	y.notef("%s:\n  reprosign policy edit --remove-certificate %s", why, c.Fingerprint())
	return nil
}

func (y Ceremony) revoked(ctx context.Context, c Certificate, r Revoking) (Certificate, error) {
	if r.Stored != "" {
		return c.merge(r.Stored)
	}
	if c.offline() {
		return c, fmt.Errorf(`certificate %[1]s can be revoked only by its primary key, which is not in the HSM. Where that key is, run:
  gpg --edit-key %[2]s 'key %[3]s' revkey save
  gpg --armor --export %[2]s >revocation.asc
Then, here:
  reprosign-signer key revoke %[1]s --revocation revocation.asc --out %[4]s`, quote(c.File), c.primary(), c.Fingerprint(), quote(r.Out))
	}
	k, err := y.key(ctx, c)
	if err != nil {
		return c, err
	}
	revocation, err := openpgp.Revoke(c.Certificate(), y.use(k, "revocation"), openpgp.Revocation{Created: y.Now, Reason: r.Reason})
	if err != nil {
		return c, err
	}
	merged, err := c.Merge(revocation)
	return Certificate{merged, c.File}, err
}

func consequences(reason openpgp.Reason) string {
	const clients = " apt and pacman refuse every signature by a revoked key, so clients need the next key, and indexes signed by it, first."
	if reason.KeepsEarlier() {
		return "With this reason, signatures from before the revocation stay valid for sqv." + clients
	}
	return "With this reason, all its signatures are invalid, also the earlier ones. Evidence still shows which of them the signer made." + clients
}
