package signingkey

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Certificate is a published OpenPGP certificate, together with the file that it was read
// from.
type Certificate struct {
	*openpgp.Published

	File string
}

// Read reads an armored or binary certificate from file. The certificate may be expired or
// revoked.
func Read(file string) (Certificate, error) {
	data, err := userfile.ReadDecoded(file, openpgp.MaxPublishedFile)
	if err != nil {
		return Certificate{}, fmt.Errorf("reading certificate: %w", err)
	}
	return Parse(file, data)
}

// Parse is like [Read], but takes the file's content as data.
func Parse(file string, data []byte) (Certificate, error) { return ParseKey(file, data, "") }

// ParseKey is like [Parse], but the caller chooses the signing key by its fingerprint. If signing is
// empty, ParseKey does the same as Parse.
func ParseKey(file string, data []byte, signing string) (Certificate, error) {
	if err := checkNotEmpty(file, data); err != nil {
		return Certificate{}, err
	}
	p, err := openpgp.ParsePublishedKey(data, signing)
	if err != nil && LooksLikeX509(data) {
		return Certificate{}, fmt.Errorf("certificate %s is X.509, not OpenPGP; one for Secure Boot is not extended or revoked, "+
			"but added and removed with reprosign secure-boot (docs/operate/signing-key.md)", file)
	}
	if errors.Is(err, openpgp.ErrUnsuitable) || errors.Is(err, openpgp.ErrOtherKey) {
		return Certificate{}, fmt.Errorf("certificate %s: %w", file, err)
	}
	if err != nil {
		return Certificate{}, fmt.Errorf("certificate %s: %w; use an intact copy, such as the one that you published", file, err)
	}
	return Certificate{p, file}, nil
}

func checkNotEmpty(file string, data []byte) error {
	if len(bytes.TrimSpace(data)) == 0 {
		return fmt.Errorf("file %q is empty; see why the command before it wrote nothing: gpg --export does so if no key has the name", file)
	}
	return nil
}

// Fingerprint returns the fingerprint of the signing key, which the policy names.
func (c Certificate) Fingerprint() string { return c.Certificate().Fingerprint() }

// CheckNotRevoked returns an error, with advice on the next steps, if the certificate is
// revoked.
func (c Certificate) CheckNotRevoked() error {
	r, revoked := c.Revocation()
	if !revoked {
		return nil
	}
	return fmt.Errorf("certificate %s is revoked (%v, %s) and signs nothing more; if the policy still names it, %s",
		c.File, r.Reason, date(r.Created), AfterRevocation(c.Fingerprint()))
}

// checkValid returns an error if the certificate is revoked, or has expired at now.
func (c Certificate) checkValid(now time.Time) error {
	if err := c.CheckNotRevoked(); err != nil {
		return err
	}
	if end, expired := c.expired(now); expired {
		return fmt.Errorf("certificate %s expired on %s; extend it first: reprosign-signer key extend %s --until DATE", c.File, date(end), words.Shell(c.File))
	}
	return nil
}

func (c Certificate) expired(now time.Time) (end time.Time, expired bool) {
	end, hasExpiry := c.Certificate().Expires()
	return end, hasExpiry && !now.Before(end)
}

// primaryFingerprint returns the fingerprint by which gpg knows the certificate.
func (c Certificate) primaryFingerprint() string { return c.Certificate().PrimaryFingerprint() }

// hasOfflinePrimary reports whether the signing key is a subkey. The primary key, which
// alone can extend or revoke the certificate, is then kept outside the signing device.
func (c Certificate) hasOfflinePrimary() bool { return c.Fingerprint() != c.primaryFingerprint() }

// displayName names the certificate for people, by the fingerprint that gpg shows. If a subkey signs,
// it adds the subkey's fingerprint, because the policy names that key.
func (c Certificate) displayName() string {
	if c.hasOfflinePrimary() {
		return fmt.Sprintf("%s (signing subkey %s)", c.primaryFingerprint(), c.Fingerprint())
	}
	return c.primaryFingerprint()
}

// readAddition reads a file that is to be merged into a certificate with
// [Certificate.merge]. The file may be a pipe.
func readAddition(file string) ([]byte, error) {
	data, err := userfile.ReadDecoded(file, openpgp.MaxKeyring)
	if err != nil {
		return nil, fmt.Errorf("reading certificate: %w", err)
	}
	return data, checkNotEmpty(file, data)
}

// merge returns c merged with data, which is another version of the certificate or a
// revocation certificate. file names data in errors.
func (c Certificate) merge(file string, data []byte) (Certificate, error) {
	merged, err := c.Merge(data)
	if err != nil {
		return Certificate{}, fmt.Errorf("%s: %w; expected what gpg --export %s writes, or a revocation certificate with no text before its BEGIN line", file, err, c.primaryFingerprint())
	}
	return Certificate{merged, c.File}, nil
}

// Validity describes the certificate's validity for messages, such as "valid until
// 2030-01-01".
func (c Certificate) Validity() string {
	if r, revoked := c.Revocation(); revoked {
		return fmt.Sprintf("revoked (%v, %s)", r.Reason, date(r.Created))
	}
	if end, hasExpiry := c.Certificate().Expires(); hasExpiry {
		return "valid until " + date(end)
	}
	return "valid without end"
}

func date(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// Fingerprint reads an OpenPGP or X.509 certificate from a file, and returns the fingerprint by which
// a policy names it.
func Fingerprint(file string) (string, error) {
	data, err := userfile.ReadDecoded(file, openpgp.MaxPublishedFile)
	if err != nil {
		return "", fmt.Errorf("reading certificate: %w", err)
	}
	var c interface{ Fingerprint() string }
	if LooksLikeX509(data) {
		c, err = ParseX509(file, data)
	} else {
		c, err = Parse(file, data)
	}
	if err != nil {
		return "", err
	}
	return c.Fingerprint(), nil
}

// ReplacementPage is the part of the manual that explains how to replace a revoked key.
const ReplacementPage = "docs/operate/stolen-key.md#an-openpgp-signing-key"

// ReplaceCommand returns the command that edits the policy to name the certificate in file
// instead of the certificate old, which is given as a fingerprint or a file.
func ReplaceCommand(file, old string) string {
	return fmt.Sprintf("reprosign policy edit --add-certificate %s --beside %s --remove-certificate %[2]s --key KEY", file, old)
}

const (
	addKeyCommand = "reprosign signer add-key ID --user-id TEXT"
	rpmKeyType    = "for rpm, add --key-type rsa4096"
)

// replacementSteps returns the instructions for replacing a certificate in the policy with
// a new key.
func replacementSteps(fingerprint string) string {
	return fmt.Sprintf("run `%s` (%s), and pass the FILE that it names to `%s`; then run `reprosign trust export --dir trust` for your users",
		addKeyCommand, rpmKeyType, ReplaceCommand("FILE", fingerprint))
}

// AfterRevocation returns the next steps for a revoked certificate that the policy names.
func AfterRevocation(fingerprint string) string {
	return replacementSteps(fingerprint) + ", submit earlier releases with --again, and publish (" + ReplacementPage + ")"
}

// AfterLoss returns the next steps for a certificate that the policy names, and whose key no signer has.
func AfterLoss(fingerprint string) string {
	return replacementSteps(fingerprint) + " (docs/operate/lost-key.md#a-signing-key-is-lost)"
}
