package setup

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// Rotation is a change of the certificates in a policy. Beside and Remove name an old
// certificate by its file or by the fingerprint of its signing key.
type Rotation struct {
	Add    string // file with a new certificate
	Beside string // an old certificate; the new one will sign the same things
	Remove []string

	// Signer is the file with the signer's settings. If the signer is on this machine, it
	// must have the certificates that are to sign. Otherwise Warn is called to report that
	// this was not checked.
	Signer string
	Warn   func(format string, args ...any)
}

// IsZero reports whether nothing is to be changed.
func (r Rotation) IsZero() bool { return r.Add == "" && len(r.Remove) == 0 }

// Apply is a [policyedit.Change]. It adds before it removes, so one policy can do both.
func (r Rotation) Apply(p *policy.Policy) error {
	canSign := func(fingerprint string) error { return r.checkSigner(fingerprint, p.Issued) }
	if r.Add != "" {
		if err := r.add(p); err != nil {
			return err
		}
	}
	for _, name := range r.Remove {
		old, err := fingerprintOf(name)
		if err != nil {
			return err
		}
		refusedText := refusedWithout(p, old)
		if err := policyedit.RemoveCertificate(p, old, canSign); err != nil {
			return err
		}
		if err := r.removeTagKeys(p, old); err != nil {
			return err
		}
		r.Warn("clients that trust only %s will refuse %s; make sure that they have its successor", old, refusedText)
	}
	return nil
}

// refusedWithout describes what clients will refuse if they trust only the certificate with
// fingerprint, and not its successor.
func refusedWithout(p *policy.Policy, fingerprint string) string {
	if p.ApprovedUses(fingerprint) > 0 {
		return "what is approved from now on"
	}
	if _, indexes := p.Uses(fingerprint); indexes > 0 {
		return "the repository"
	}
	return "the files that are signed from now on"
}

func (r Rotation) add(p *policy.Policy) error {
	old, err := fingerprintOf(r.Beside)
	if err != nil {
		return err
	}
	c, err := signingkey.Read(r.Add)
	if err != nil {
		return failure.Advise(err, "pass --add-certificate with the file that reprosign signer add-key wrote")
	}
	if err := checkValid(c, p.Issued); err != nil {
		return err
	}
	if err := policyedit.AddCertificate(p, c.Fingerprint(), old); err != nil {
		return err
	}
	if p.ApprovedUses(old) > 0 {
		reviewApprovedKey(c.Certificate(), r.Warn)
	}
	if err := addTagKeysBeside(p, c.Certificate(), old); err != nil {
		return err
	}
	return r.checkSigner(c.Fingerprint(), p.Issued)
}

// addTagKeysBeside adds c to each tag rule (a list of the keys that may sign a source's Git
// tags) that has the certificate with the fingerprint old. Otherwise no release could be
// made from the tags that c signs.
func addTagKeysBeside(p *policy.Policy, c *openpgp.Certificate, old string) error {
	for _, k := range signingkey.TagKeys(p, old) {
		keys, err := tagKeysOf(c)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(k.Rule.Keys, keys[0].Equal) {
			k.Rule.Keys = append(k.Rule.Keys, keys[0])
		}
	}
	return nil
}

// removeTagKeys removes the certificate with the fingerprint old from all tag rules. A
// remaining copy would keep admitting tags, even if its key was stolen. It fails if a rule
// would have no key left.
func (r Rotation) removeTagKeys(p *policy.Policy, old string) error {
	for _, k := range signingkey.TagKeys(p, old) {
		k.Rule.Keys = slices.DeleteFunc(k.Rule.Keys, k.Key.Equal)
		if len(k.Rule.Keys) == 0 {
			return failure.Advise(failure.Usagef("--remove-certificate: %s is the only tag key for %s in suite %s", old, k.Rule.Source, k.Suite),
				"first add another key with --suite %[1]s --tag-key '%[2]s=FILE', or remove the rule with --suite %[1]s --remove-tag-rule '%[2]s'", k.Suite, k.Rule.Source)
		}
		r.Warn("suite %s will release %s from no tag that %s has signed", k.Suite, k.Rule.Source, old)
	}
	return nil
}

// checkSigner returns an error if the signer lacks the certificate with fingerprint, or if
// that certificate is not valid at the time at. If the signer's files are not accessible
// from here, it only warns.
func (r Rotation) checkSigner(fingerprint string, at attest.Time) error {
	s, isLocal, err := readLocalSigner(r.Signer)
	if err != nil {
		return err
	}
	if !isLocal {
		r.Warn("the signer's keys cannot be checked from here; before you sign, make sure that it has %s, and that this certificate is valid", fingerprint)
		return nil
	}
	return s.checkCanSign(fingerprint, at)
}

// IsUnusable reports whether the files on this machine show that the key with fingerprint
// can no longer sign, because it is revoked, lost or expired. These files are the
// certificates in r.Remove, and those of the signer whose settings are in signerFile. They
// show a revocation earlier than the coordinator does.
func (r Rotation) IsUnusable(fingerprint, signerFile string) bool {
	for _, name := range r.Remove {
		if c, err := signingkey.Read(name); err == nil && c.Fingerprint() == fingerprint && c.Revoked() {
			return true
		}
	}
	s, isLocal, err := readLocalSigner(signerFile)
	return err == nil && isLocal && s.checkCanSign(fingerprint, attest.At(time.Now())) != nil
}

// readLocalSigner reads a signer's settings, and reports whether that signer is on this
// machine and its files are accessible.
func readLocalSigner(file string) (s *Signer, isLocal bool, err error) {
	s, err = ReadSigner(file)
	if err == nil {
		isLocal, err = s.isOnThisMachine()
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil, false, nil
	}
	return s, isLocal, err
}

// checkCanSign returns an error unless s has the certificate with fingerprint, and that
// certificate is valid at the time at.
func (s *Signer) checkCanSign(fingerprint string, at attest.Time) error {
	for _, held := range s.Certificates {
		if c, err := signingkey.Read(held.File); err == nil && c.Fingerprint() == fingerprint {
			return checkValid(c.With(signingkey.Revocations(s.Uses().OpenPGP, s.KeyState())), at)
		}
	}
	return failure.Advise(failure.Usagef("the signer does not have certificate %s: it is in no table [[certificate]] of %s", fingerprint, s.file),
		"reprosign signer add-key gives the signer a key and its certificate")
}

// checkValid returns an error if c is revoked, or has expired by the time at.
func checkValid(c signingkey.Certificate, at attest.Time) error {
	if err := c.CheckNotRevoked(); err != nil {
		return err
	}
	if end, ends := c.Certificate().Expires(); ends && !at.Time().Before(end) {
		return failure.Advise(failure.Usagef("certificate %s expired on %s", c.File, end.Format(time.DateOnly)), "reprosign-signer key extend extends it")
	}
	return nil
}

// fingerprintOf returns the OpenPGP fingerprint for name, which is either a fingerprint or
// the file of a certificate.
func fingerprintOf(name string) (string, error) {
	if plain := strings.ToUpper(strings.ReplaceAll(name, " ", "")); attest.CheckFingerprint(plain) == nil { // gpg shows it in groups
		return plain, nil
	}
	if attest.IsX509(strings.ToUpper(name)) {
		return "", failure.Advise(failure.Usagef("%s is the fingerprint of an X.509 certificate", name), "reprosign secure-boot adds and removes X.509 certificates")
	}
	c, err := signingkey.Read(name)
	if err != nil {
		return "", failure.Advise(err, "an old certificate can also be named by its fingerprint, which reprosign policy show prints")
	}
	return c.Fingerprint(), nil
}
