package setup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// secureBootSuffix follows the suite's name in the id of its first key for Secure Boot.
// Names of suites and indexes have no underscores, so the id cannot collide with the ids
// derived from them.
const secureBootSuffix = "_secureboot"

// placeholderX509 stands for the fingerprint of a certificate that does not exist yet.
var placeholderX509 = strings.Repeat("00", sha256.Size)

// EnableSecureBoot proposes a policy in which suite signs EFI programs. A suite that
// already has a certificate gets a second one only if k names a key or a certificate. It
// uses only a.Proposal and the fields of a that locate the signer. It can be called again
// after an interruption.
func (i Installer) EnableSecureBoot(ctx context.Context, a Addition, suite string, k SecureBootKey) (policyedit.Result, error) {
	s, err := chooseSuite(a.Proposal.Current, suite)
	if err != nil {
		return policyedit.Result{}, err
	}
	fingerprint, err := i.secureBootCertificate(ctx, a, s, k)
	if err != nil {
		return policyedit.Result{}, err
	}
	if slices.Contains(s.SecureBoot, fingerprint) && slices.Contains(s.Kinds, packaging.Executable) {
		return a.Proposal.InForce(fmt.Sprintf("certificate %s for Secure Boot in suite %s", fingerprint, s.Name)), nil
	}
	if n := len(a.Proposal.Current.Signers); n > 1 {
		i.Warn("the policy has %d signers; %s", n, shareKeysAdvice)
	}
	result, err := a.Proposal.Apply(ctx, addSecureBoot(s, fingerprint))
	if a.Proposal.DryRun {
		return result, err
	}
	return result, failure.Advise(err, "the signer keeps its key and certificate; run the command again, and it continues")
}

func addSecureBoot(s *policy.Suite, fingerprint string) policyedit.Change {
	return func(next *policy.Policy) error { return policyedit.AddSecureBoot(next, s.Name, fingerprint) }
}

// secureBootCertificate returns the fingerprint of the Secure Boot certificate to put into
// the policy. That is the suite's first certificate if it has one and k names neither a key
// nor a certificate. Otherwise, if the signer is on this machine, it installs the key and
// the certificate there. A dry run installs nothing, and may return placeholderX509.
func (i Installer) secureBootCertificate(ctx context.Context, a Addition, suite *policy.Suite, k SecureBootKey) (string, error) {
	if suite.SecureBoot != nil && k.ID == "" && k.Certificate == "" && k.Import == "" {
		return suite.SecureBoot[0], nil
	}
	k.ID = cmp.Or(k.ID, suite.Name+secureBootSuffix)
	c, err := k.readFiles()
	if err != nil {
		return "", err
	}
	// here is true if the signer is on this machine. Its keys can be changed only then.
	s, here, err := a.signer()
	switch {
	case !here && k.Import != "":
		if err == nil {
			err = errors.New("the signer is not on this machine, so nothing was imported")
		}
		return "", failure.Advise(err,
			"on its machine, run reprosign secure-boot add-key %s with --certificate and --import-key; then run this command without --import-key", k.ID)
	// The user has brought a certificate, and the signer is elsewhere or its files cannot be
	// read. An admin need not have access to them, so err counts only if a.SignerIsHere is
	// set.
	case !here && c.Certificate != nil && (err == nil || !a.SignerIsHere):
		i.Warn("the signer's keys cannot be checked from here; releases with an EFI program wait unless it has %s in a table [[secure_boot]]", c.File)
		return c.Fingerprint(), nil
	case err != nil:
		return "", err
	case !here:
		command := []string{"secure-boot", "add-key", k.ID, "--subject", cmp.Or(k.subject(a.Signer), "NAME")}
		return "", remoteSigner(s, command, "Secure Boot in suite "+suite.Name, k.ID+signingkey.X509Ending)
	}
	if k, c, err = i.resolveX509(s, k, c); err != nil {
		return "", err
	}
	if err := trySecureBoot(a.Proposal, s, suite, c); err != nil {
		return "", err
	}
	// The user named no certificate, but resolveX509 found one for k.ID at the signer,
	// which the suite does not have yet.
	if c.Certificate != nil && k.Certificate == "" && !slices.Contains(suite.SecureBoot, c.Fingerprint()) {
		i.Warn("key %s exists already and is used; for a new key, pass another id with --key-id", k.ID)
	}
	if a.Proposal.DryRun {
		if c.Certificate != nil {
			return c.Fingerprint(), nil
		}
		i.Note(dryRunKeyNote, k.ID)
		return placeholderX509, nil
	}
	if c, err = i.installX509(ctx, s, k, c); err != nil {
		return "", err
	}
	i.Note("the certificate is in %s; reprosign trust export writes it for firmware and mokutil", c.File)
	return c.Fingerprint(), nil
}

// trySecureBoot returns an error if c cannot be added to suite. It runs before the signer
// gets the key, so that a mistake leaves no unused key. c.Certificate is nil if the
// certificate is yet to be created.
func trySecureBoot(p policyedit.Proposal, s *Signer, suite *policy.Suite, c signingkey.X509) error {
	if c.Certificate == nil {
		return p.Try(addSecureBoot(suite, placeholderX509))
	}
	// A policy has only fingerprints, so it cannot see that two certificates have one key.
	for i := range p.Current.Suites {
		other := &p.Current.Suites[i]
		for _, fingerprint := range other.SecureBoot {
			if t, held, ok := s.findX509(fingerprint); ok && other.Name != suite.Name && held.HasKey(c.PublicKey()) {
				return failure.Usagef("key %s signs for Secure Boot in suite %s; give suite %s a key of its own", t.ID, other.Name, suite.Name)
			}
		}
	}
	return p.Try(addSecureBoot(suite, c.Fingerprint()))
}

// RemoveSecureBoot proposes a policy without the Secure Boot certificate name, which is a
// file or a fingerprint. The signer keeps the certificate, so that monitors keep counting
// the signatures of its key.
func RemoveSecureBoot(ctx context.Context, p policyedit.Proposal, name string) (policyedit.Result, error) {
	fingerprint := strings.ToUpper(strings.ReplaceAll(name, ":", "")) // openssl shows it with colons
	if !attest.IsX509(fingerprint) {
		c, err := signingkey.ReadX509(name)
		if err != nil {
			return policyedit.Result{}, failure.Advise(err, "a certificate can also be named by its fingerprint, which reprosign policy show prints")
		}
		fingerprint = c.Fingerprint()
	}
	return p.Apply(ctx, func(next *policy.Policy) error { return policyedit.RemoveSecureBoot(next, fingerprint) })
}
