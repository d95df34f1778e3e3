package signingkey

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// ExistingSource specifies where to read an existing secret key.
type ExistingSource struct {
	File        string // a pipe, or a file that only its owner can read
	Fingerprint string // of the key to use; required if several can sign
	// Passphrase returns the passphrase of a locked key. question is the prompt to show to
	// the user.
	Passphrase func(ctx context.Context, question string) ([]byte, error)
}

// Existing is an OpenPGP signing key that was created outside reprosign, and that a signer
// is to take over.
type Existing struct {
	source ExistingSource
	chosen openpgp.SecretKey
	all    []openpgp.SecretKey // all keys in the exported file; nil if there is no secret key
}

// ReadExisting reads an exported secret key, and selects the key that signs. If none or
// several can sign, the error explains what to do. The caller should call [Existing.Forget]
// when it is done.
func ReadExisting(from ExistingSource) (*Existing, error) {
	all, err := parseSecret(from.File, func(data []byte) ([]openpgp.SecretKey, error) { return openpgp.ParseSecretKeys(data, time.Now()) })
	if err != nil {
		return nil, err
	}
	k := &Existing{source: from, all: all}
	k.chosen, err = choose(all, from.Fingerprint)
	if err != nil {
		k.Forget()
		return nil, fmt.Errorf("%s: %w", from.File, err)
	}
	return k, nil
}

// Certificate returns the certificate that has k as its signing key.
func (k *Existing) Certificate() *openpgp.Certificate { return k.chosen.Certificate }

// KeepSubkeys stores the public parts of the other subkeys beside file, the path of k's
// certificate. Users need them to verify what these subkeys have signed. It calls note if
// it writes a file.
func (k *Existing) KeepSubkeys(file string, note func(format string, args ...any)) error {
	c, err := Parse(file, k.Certificate().Binary())
	if err != nil {
		return err
	}
	kept, err := c.KeepSubkeys(k.chosen.Public)
	if err == nil && kept != "" {
		note("%s has all subkeys of the primary key; keep it beside the certificate, and reprosign trust export publishes them", kept)
	}
	return err
}

// Use calls use with the private key, after prompting for the passphrase if the key is
// locked.
func (k *Existing) Use(ctx context.Context, use func(crypto.Signer) error) error {
	if !k.HasSecret() {
		return fmt.Errorf("the device does not have key %s, and a certificate has no secret to import; use --import-key", k.Certificate().Fingerprint())
	}
	var passphrase []byte
	if k.chosen.Locked {
		var err error
		passphrase, err = k.source.Passphrase(ctx, "Passphrase of the secret key "+k.chosen.Fingerprint)
		if err != nil {
			return err
		}
		defer clear(passphrase)
	}
	return input.TryPassphrases(passphrase, openpgp.ErrPassphrase, func(p []byte) error { return k.chosen.Use(p, use) })
}

// Forget overwrites all secret keys of the file in memory. It does nothing if k is nil.
func (k *Existing) Forget() {
	if k == nil {
		return
	}
	for _, secret := range k.all {
		secret.Forget()
	}
}

// parseSecret reads the exported secret key at path, passes it to parse, and then wipes the
// buffers. path may be a pipe; a regular file must be accessible only to its owner. It
// normalizes the white space of a text key, and passes a binary key unchanged.
func parseSecret[T any](path string, parse func([]byte) (T, error)) (T, error) {
	var none T
	f, err := os.Open(path)
	if err != nil {
		return none, fmt.Errorf("reading the secret key: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return none, fmt.Errorf("reading the secret key: %w", err)
	}
	const others = 0o077
	if mode := info.Mode(); mode.IsRegular() && mode.Perm()&others != 0 {
		return none, fmt.Errorf("reading the secret key: %s has mode %04o, others can read it: if somebody may have done so, create a new key; otherwise run chmod 600 %s", path, mode.Perm(), path)
	}
	data := make([]byte, openpgp.MaxExportedKey+1) // allocate once: a growing buffer leaves copies behind
	defer clear(data)
	n, err := io.ReadFull(f, data)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return none, fmt.Errorf("reading the secret key: %w", err)
	}
	if n == len(data) {
		return none, fmt.Errorf("reading the secret key: %s has more than %d bytes", path, openpgp.MaxExportedKey)
	}
	cleaned, err := input.CleanSecret(data[:n])
	if err != nil {
		return none, fmt.Errorf("reading the secret key: %s: %w", path, err)
	}
	defer clear(cleaned)
	secret, err := parse(cleaned)
	if err != nil {
		return none, fmt.Errorf("%s: %w", path, err)
	}
	return secret, nil
}

// choose returns the key with the given fingerprint or, if that is empty, the only key that
// can sign. It returns an error if that key is unfit for signing, or if there is no such
// key.
func choose(keys []openpgp.SecretKey, fingerprint string) (openpgp.SecretKey, error) {
	wanted := normalizeFingerprint(fingerprint)
	var fit []openpgp.SecretKey
	var fitFingerprints, reasons []string
	for _, k := range keys {
		switch {
		case wanted != "" && k.Fingerprint != wanted:
		case k.Unfit != nil:
			reasons = append(reasons, fmt.Sprintf("\n  %s: %v", k.Fingerprint, k.Unfit))
		default:
			fit = append(fit, k)
			fitFingerprints = append(fitFingerprints, k.Fingerprint)
		}
	}
	switch {
	case len(fit) == 1:
		return fit[0], nil
	case len(fit) > 1:
		return openpgp.SecretKey{}, errSeveral(fitFingerprints)
	case len(reasons) == 0:
		return openpgp.SecretKey{}, fmt.Errorf("no key has the fingerprint %s", wanted)
	default:
		refusal := fmt.Errorf("no key that can sign; docs/operate/hsm.md says what to do about each reason:%s", strings.Join(reasons, ""))
		return openpgp.SecretKey{}, withRepair(refusal, keys[0].Public, wanted)
	}
}

// normalizeFingerprint returns a fingerprint without the spaces with which gpg shows it, in upper case.
func normalizeFingerprint(fingerprint string) string {
	return strings.ToUpper(strings.ReplaceAll(fingerprint, " ", ""))
}

func errSeveral(fingerprints []string) error {
	return fmt.Errorf("several keys can sign: choose the one that signs your packages with --fingerprint %s", strings.Join(fingerprints, " or "))
}

// ExistingOnDevice returns the key of c, for the case that a device already holds it. The
// result has no secret key.
func ExistingOnDevice(c *openpgp.Certificate) *Existing {
	return &Existing{chosen: openpgp.SecretKey{Certificate: c}}
}

// ReadExistingCertificate is like [ExistingOnDevice], but reads the output of gpg --export
// from file. fingerprint selects the signing key, and may be empty unless several subkeys
// can sign. It rejects a certificate that is revoked or has expired.
func ReadExistingCertificate(file, fingerprint string) (*Existing, error) {
	data, err := userfile.ReadDecoded(file, openpgp.MaxPublishedFile)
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

// signingSubkeys returns the fingerprints of the subkeys that may sign. It skips the first
// key, which is the primary key.
func signingSubkeys(certificate []byte) (fingerprints []string) {
	for i, k := range openpgp.ListKeys(certificate) {
		if i > 0 && k.Signs {
			fingerprints = append(fingerprints, k.Fingerprint)
		}
	}
	return fingerprints
}

// checkValid returns an error if c is revoked or has expired. If both apply, it reports the
// revocation.
func checkValid(c Certificate) error {
	if end, hasExpiry := c.Certificate().Expires(); hasExpiry && !time.Now().Before(end) && !c.Revoked() {
		return fmt.Errorf("%s: the certificate expired on %s", c.File, end.Format(time.DateOnly))
	}
	return c.CheckNotRevoked()
}

// HasSecret reports whether the key came with its secret, so that it can be imported.
func (k *Existing) HasSecret() bool { return k.all != nil }
