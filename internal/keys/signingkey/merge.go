package signingkey

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// MergeOptions names the files of a merge.
type MergeOptions struct {
	Certificate string
	// Additions are other versions of the certificate, or revocation certificates. Without
	// any, the certificate is only checked, and copied if Out is set.
	Additions []string
	Admins    []string // files with the OpenPGP certificates of all administrators, or none
	Out       string   // new file; empty means that Certificate is replaced
}

// Merge adds extensions, certifications and revocations that were made elsewhere to a
// certificate. It also reports which administrators have certified it; the output calls
// that attesting. It does not need the signing device.
func (y Ceremony) Merge(m MergeOptions) error {
	c, err := Read(m.Certificate)
	if err != nil {
		return err
	}
	admins, err := y.readAdmins(m.Admins)
	if err != nil {
		return err
	}
	merged := c
	additions := make([][]byte, len(m.Additions))
	for i, file := range m.Additions {
		additions[i], err = readAddition(file)
		if err != nil {
			return err
		}
		merged, err = merged.merge(file, additions[i])
		if err != nil {
			return err
		}
	}
	if err := y.checkMerged(merged, c); err != nil {
		return err
	}
	changed := m.Out != "" || !bytes.Equal(merged.Binary(), c.Binary())
	if changed {
		merged.File, err = outputFile(c, m.Out)
		if err != nil {
			return err
		}
		if err := write(merged.asFile(public)); err != nil {
			return err
		}
	}
	y.notef("%s: certificate %s is %s.", merged.File, c.displayName(), merged.Validity())
	subkeysChanged, err := y.keepSubkeys(merged, additions)
	if err != nil {
		return err
	}
	y.reportAttestations(merged, admins)
	y.warnOfLapse(merged, c)
	y.reportOtherRevokedKeys(merged, additions...)
	if changed || subkeysChanged {
		y.advisePublishing(merged)
	} else if len(m.Additions) > 0 {
		y.notef("It has everything in the other files already, and is unchanged.")
	}
	return nil
}

// keepSubkeys stores the primary key's other subkeys from additions in a file beside the
// certificate, and reports whether anything changed. It does so only if c.File is the
// signer's own file, for which installCommand is empty. The signer takes revocations from
// the stored file, so a merge into a mere copy must not write it.
func (y Ceremony) keepSubkeys(c Certificate, additions [][]byte) (bool, error) {
	if len(additions) == 0 || y.installCommand(c) != "" {
		return false, nil
	}
	k, _, _ := Find(y.Keys, c.Fingerprint())
	c.File = k.File // the signer looks beside this path, which may be a symlink
	file, err := c.KeepSubkeys(additions...)
	if err != nil || file == "" {
		return false, err
	}
	y.notef("%s has all subkeys of the primary key.", file)
	return true, nil
}

// checkMerged returns an error if merged would invalidate signatures that are valid under
// original, or under a version that the signer has. It also rejects an expired or revoked
// result, unless the merge has changed the revocation in effect.
func (y Ceremony) checkMerged(merged, original Certificate) error {
	if err := merged.Published.CheckReplaces(original.Published); err != nil {
		return fmt.Errorf("merging into %s: %w; extend the certificate to a later date, or revoke it to end its use", original.File, err)
	}
	versions, err := y.versions(original)
	if err != nil {
		return err
	}
	for _, v := range versions {
		if err := merged.CheckReplaces(v); err != nil {
			return err
		}
	}
	oldRevocation, _ := original.Revocation()
	if revocation, revoked := merged.Revocation(); revoked && revocation != oldRevocation {
		return nil
	}
	if end, expired := merged.expired(y.Now); expired && merged.hasOfflinePrimary() {
		return fmt.Errorf("certificate %s expired on %s, also with the other files; extend both the primary key and the subkey: reprosign-signer key extend %s --until DATE says how",
			merged.File, date(end), words.Shell(merged.File))
	}
	return merged.checkValid(y.Now)
}

// warnOfLapse warns if gpg extended a certificate only after it had expired: that is, if
// original had expired by the time of merged's newest self-signature.
func (y Ceremony) warnOfLapse(merged, original Certificate) {
	end, expired := original.expired(merged.Certificate().Renewed())
	if expired && !merged.Revoked() {
		y.notef("warning: it was not valid from %s until its extension, so sqv will refuse signatures on files that were decided in that time", date(end))
	}
}

func (y Ceremony) readAdmins(files []string) ([]openpgp.Certifier, error) {
	var admins []openpgp.Certifier
	for _, file := range files {
		data, err := userfile.ReadDecoded(file, openpgp.MaxKeyring)
		if err != nil {
			return nil, fmt.Errorf("reading an administrator's certificate: %w", err)
		}
		list, err := openpgp.ReadCertifiers(data, y.Now)
		if err != nil {
			return nil, fmt.Errorf("--admin %s: %w; expected what gpg --export writes for the administrator's own key", file, err)
		}
		for _, admin := range list {
			i := slices.IndexFunc(admins, func(a openpgp.Certifier) bool { return a.Fingerprint == admin.Fingerprint })
			if i < 0 {
				admins = append(admins, admin)
			} else if !admin.Valid { // an expired or revoked copy wins, because the other may predate a revocation
				admins[i] = admin
			}
		}
	}
	return admins, nil
}

func (y Ceremony) reportAttestations(c Certificate, admins []openpgp.Certifier) {
	if len(admins) == 0 {
		return
	}
	attested := 0
	for _, admin := range admins {
		status := "not attested"
		switch {
		case !admin.Valid:
			status = "not counted, expired or revoked"
		case c.CertifiedBy(admin, y.Now):
			status = "attested"
			attested++
		}
		fmt.Fprintf(y.Out, "%s: %s %q\n", status, admin.Fingerprint, admin.UserID)
	}
	if missing := len(admins)/2 + 1 - attested; missing > 0 {
		fmt.Fprintf(y.Out, "no majority: %d of %d administrators have attested, %d more needed\n", attested, len(admins), missing)
		y.notef("To attest, an administrator imports the certificate, compares its fingerprint, and runs:\n"+
			"  gpg --quick-sign-key %[1]s\n  gpg --armor --export %[1]s >attested.asc", c.primaryFingerprint())
		return
	}
	fmt.Fprintf(y.Out, "majority: %d of %d administrators have attested\n", attested, len(admins))
}
