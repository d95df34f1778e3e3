package signingkey

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/words"
)

// RevokeOptions are the options of [Ceremony.Revoke].
type RevokeOptions struct {
	// Certificate is the file with the certificate to revoke.
	Certificate string
	// Stored is a file with a revocation that was made earlier. If it is empty, the device
	// signs a new revocation with Reason.
	Stored string
	Reason openpgp.Reason
	Out    string // the output file, which must not exist yet
}

// Revoke writes the revoked certificate to r.Out as a private file, and lists what the key
// signed. The revocation has no effect until that file is given to the signer and to users.
func (y Ceremony) Revoke(ctx context.Context, r RevokeOptions) error {
	c, err := y.readMerged(r.Certificate)
	if err != nil {
		return err
	}
	// Refuse to sign a second revocation, unless it is stricter: the first left earlier
	// signatures valid, and the new reason invalidates them too. A stored revocation needs no
	// signature, and is not refused here.
	if existing, revoked := c.Revocation(); revoked && r.Stored == "" && (!existing.Reason.KeepsEarlier() || r.Reason.KeepsEarlier()) {
		y.reportRevocationStatus(c)
		return fmt.Errorf("certificate %s is %s already; --list shows what it signed", c.File, c.Validity())
	}
	if err := checkNew(r.Out); err != nil {
		return err
	}
	addition, err := y.obtainRevocation(ctx, c, r)
	if err != nil {
		return err
	}
	c, err = c.merge(cmp.Or(r.Stored, c.File), addition)
	if err != nil {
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
	if err := y.listSigned(c.Fingerprint()); err != nil { // only warn, because the revocation may be urgent
		y.notef("warning: %v", err)
	}
	y.notef("%s: certificate %s is %s.\n%s", c.File, c.displayName(), c.Validity(), describeConsequences(revocation.Reason))
	y.reportOtherRevokedKeys(c, addition)
	y.notef("Nothing has changed yet. Keep the file private until you revoke the key: a revocation cannot be undone.")
	y.advisePublishing(c)
	y.adviseOnOtherSigners(c)
	y.adviseReplacing(c)
	return nil
}

// adviseReplacing prints the commands that replace the revoked certificate c in the policy.
func (y Ceremony) adviseReplacing(c Certificate) {
	addKey := addKeyCommand
	again := "submit earlier releases with --again, and publish each repository"
	if y.Policy().ApprovedUses(c.Fingerprint()) > 0 {
		addKey += " --approved"
		again = "approve the files again"
	}
	y.notef("Once the log has the revocation, whatever needs the key waits while the policy names it. Replace it (%s):\n  %s\n  %s\n"+
		"  reprosign trust export --dir trust\nThe first command creates the certificate FILE; %s.\n"+
		"If the policy has the next key already, pass only --remove-certificate. To get signatures by the next key, %s.",
		ReplacementPage, addKey, ReplaceCommand("FILE", c.Fingerprint()), rpmKeyType, again)
}

// untilLogged is the advice for the time until a revocation reaches the log.
const untilLogged = "While no coordinator is reachable, or the log waits for its witnesses, replace the certificate's file on each other signer too, " +
	"or stop those signers."

// adviseOnOtherSigners prints how the revocation in c.File reaches the other signers.
func (y Ceremony) adviseOnOtherSigners(c Certificate) {
	y.notef("A signer that loads it sends the revocation to the log. Other signers keep signing with the key until the log has it. To see whether it has:\n"+
		"  reprosign-signer key revoke %s --list >/dev/null\n%s", words.Shell(c.File), untilLogged)
}

// reportRevocationStatus prints whether the revocation of c has reached the log, and thus
// the other signers. It prints nothing if neither c nor the log has a revocation.
func (y Ceremony) reportRevocationStatus(c Certificate) {
	entry, logged := y.findRevocation(c)
	switch {
	case logged:
		y.notef("The revocation is in the log, at entry %d. Every signer reads it before its next signature.", entry)
	case !c.Revoked():
	case y.State == "":
		y.notef("warning: the signer's state is not here; to see whether the log has the revocation, run this on the signer's machine")
	case !y.signerHasRevoked(c):
		y.notef("warning: this signer does not have the revocation, so no signer may know of it; replace the certificate's file in the signer's settings with %s", c.File)
	default:
		y.notef("warning: the signer's copy of the log lacks the revocation, so other signers may still sign with the key. "+
			"A running signer sends it every second; `reprosign doctor` says what holds it up. %s", untilLogged)
	}
}

// findRevocation returns the index of the first entry in the signer's copy of the log that
// revokes c.
func (y Ceremony) findRevocation(c Certificate) (entry int64, logged bool) {
	if y.State == "" {
		return 0, false
	}
	// The error is ignored because the result is used only for advice. The revocation then
	// counts as not logged, unless it was read before the error.
	_ = y.Facts(func(f translog.Fact) error {
		if r := f.Revocation; r != nil && (r.Certificate == c.Fingerprint() || r.Key == c.primaryFingerprint()) {
			logged = true
		}
		if !logged {
			entry++
		}
		return nil
	})
	return entry, logged
}

// signerHasRevoked reports whether the signer's files contain a revocation of c.
func (y Ceremony) signerHasRevoked(c Certificate) bool {
	return slices.ContainsFunc(Revocations(y.Keys, y.State), func(signature []byte) bool {
		_, err := c.Certificate().RevokedKey(signature)
		return err == nil
	})
}

// reportOtherRevokedKeys prints the signer's other keys that the revocations in additions
// newly revoke. If such a revocation is neither in c nor in the signer's files, it prints a
// warning instead: the revocation would not reach the signer, because c cannot carry the
// revocation of another subkey.
func (y Ceremony) reportOtherRevokedKeys(c Certificate, additions ...[]byte) {
	var given openpgp.Revocations
	for _, addition := range additions {
		given.Collect(addition)
	}
	known := Revocations(y.Keys, y.State)
	known.Collect(c.Binary())
	for _, k := range y.Keys {
		switch other, err := Read(k.File); {
		// Skip a key that is unreadable, is c itself, was revoked already, or is not
		// revoked by additions.
		case err != nil || other.Fingerprint() == c.Fingerprint() || other.Revoked() || !other.With(given).Revoked():
		case other.With(known).Revoked():
			y.notef("The revocation also holds for key %s. To list what it signed:\n  reprosign-signer key revoke %s --list", other.Fingerprint(), words.Shell(k.File))
		default:
			y.notef("warning: your file also revokes key %s, which still signs; run this command for %s too", other.Fingerprint(), k.File)
		}
	}
}

// obtainRevocation reads the revocation from r.Stored or, if that is empty, signs a new
// revocation with the device.
func (y Ceremony) obtainRevocation(ctx context.Context, c Certificate, r RevokeOptions) ([]byte, error) {
	if r.Stored != "" {
		stored, err := readAddition(r.Stored)
		// In openpgp-revocs.d, gpg puts a text and a colon first, so that nobody imports the file by accident.
		if i := bytes.Index(stored, []byte("\n:-----BEGIN ")); i >= 0 {
			stored = stored[i+len("\n:"):]
		}
		return stored, err
	}
	if c.hasOfflinePrimary() {
		return nil, fmt.Errorf(`certificate %[1]s can be revoked only by its primary key, which is not in the HSM. Where that key is, run:
  gpg --edit-key %[2]s 'key %[3]s' revkey save
  gpg --armor --export %[2]s >revocation.asc
Then, here:
  reprosign-signer key revoke %[1]s --revocation revocation.asc --out %[4]s`, words.Shell(c.File), c.primaryFingerprint(), c.Fingerprint(), words.Shell(r.Out))
	}
	k, err := y.openKey(ctx, c)
	if err != nil {
		return nil, err
	}
	return openpgp.Revoke(c.Certificate(), y.recordingKey(k, "revocation"), openpgp.Revocation{Created: y.Now, Reason: r.Reason})
}

func describeConsequences(reason openpgp.Reason) string {
	const clients = " apt 2 and pacman refuse every signature by a revoked key, so clients need the next key, and indexes signed by it, first." +
		" dnf and zypper go on trusting the key until their users remove it (docs/guides/rpm.md#after-a-theft)."
	if reason.KeepsEarlier() {
		return "With this reason, signatures from before the revocation stay valid for sqv and apt 3." + clients
	}
	return "With this reason, all its signatures are invalid, also the earlier ones. Evidence still shows which of them the signer made." + clients
}
