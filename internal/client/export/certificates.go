package export

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/keys/revoked"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/monitor"
)

// errNotNamed marks a certificate whose fingerprint is in none of the known policies. Such
// a certificate is not exported.
var errNotNamed = errors.New("belongs to no suite")

// certificates maps the fingerprint of a signing key to its OpenPGP certificate. A policy
// has only fingerprints, so the export searches untrusted sources for the certificates:
// files, evidence, the previous export and the dashboard.
type certificates map[string]*openpgp.Published

// of returns the certificates with the given fingerprints, and skips those that were not
// found.
func (all certificates) of(fingerprints []string) []*openpgp.Published {
	var found []*openpgp.Published
	for _, f := range fingerprints {
		if c := all[f]; c != nil {
			found = append(found, c)
		}
	}
	return found
}

func isRevoked(c *openpgp.Published) bool {
	_, found := c.Revocation()
	return found
}

// inUse returns the certificates of the newest policy, and skips those that were not found.
func (k *keys) inUse() []*openpgp.Published {
	return k.certificates.of(k.history.inUse().fingerprints())
}

// importCertificate imports those keys of the certificate raw that a policy names. It
// merges all versions of a key, so that an outdated file cannot undo an extension or a
// revocation. If no policy names any of the keys, the error wraps errNotNamed. Even after
// an error, raw is in k.found, where [keys.applyRevocations] looks for revocations.
//
// It adds the imported fingerprints to source, unless that is nil. source is k.fromFile or
// k.fromEvidence, which record where certificates were found.
func (k *keys) importCertificate(raw []byte, source map[string]bool) error {
	k.found = append(k.found, raw)
	listed := openpgp.ListKeys(raw)
	if listed == nil {
		_, err := openpgp.ParsePublished(raw) // only for its descriptive error
		return err
	}
	var results []error
	for _, key := range listed {
		if slices.Contains(k.history.fingerprints(), key.Fingerprint) {
			results = append(results, k.importKey(raw, key.Fingerprint, source))
		}
	}
	if results == nil {
		return fmt.Errorf("signing key %s %w of policy %d", listed[len(listed)-1].Fingerprint, errNotNamed, k.policy.Serial)
	}
	return errors.Join(results...)
}

func (k *keys) importKey(raw []byte, fingerprint string, source map[string]bool) (err error) {
	c := k.certificates[fingerprint]
	if c == nil {
		c, err = openpgp.ParsePublishedKey(raw, fingerprint)
	} else {
		c, err = c.Merge(raw)
	}
	if err != nil {
		return err
	}
	k.certificates[fingerprint] = c
	if source != nil {
		source[fingerprint] = true
	}
	return nil
}

// fetchRevocations returns the coordinator's revocations, which an admin's copy of the
// signer's certificates may lack. It returns nil if a dashboard is in use, because the
// dashboard serves certificates with their revocations. A failed request is only a warning,
// unless ctx has ended.
func fetchRevocations(ctx context.Context, o Options) (openpgp.Revocations, error) {
	if o.Revocations == nil || o.Dashboard != nil {
		return nil, nil
	}
	revocations, err := o.Revocations(ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		o.Warn("the export may lack a revocation, because the coordinator did not send its revocations: %v; "+
			"if you have revoked a key, pass its revoked certificate with --certificate", err)
	}
	return revocations, nil
}

// applyRevocations adds to each certificate its revocations, from the argument and from the
// raw certificates in k.found.
func (k *keys) applyRevocations(revocations openpgp.Revocations) {
	for _, raw := range k.found {
		revocations.Collect(raw)
	}
	for fingerprint, c := range k.certificates {
		k.certificates[fingerprint] = c.WithRevocations(revocations)
	}
}

// readKeyring imports those certificates in the file at path that a policy names. The file
// is an OpenPGP keyring or an X.509 certificate. It is an error if none of its certificates
// can be imported. source is as in [keys.importCertificate].
func (k *keys) readKeyring(path string, source map[string]bool) error {
	data, err := userfile.ReadDecoded(path, openpgp.MaxKeyring)
	if err != nil {
		return err
	}
	if signingkey.LooksLikeX509(data) {
		return k.importX509(path, data)
	}
	// An exported file keys/FINGERPRINT.txt begins with a description. It has no
	// certificate if that export did not find one.
	if bytes.HasPrefix(data, []byte("Signing key ")) {
		start := bytes.Index(data, []byte("\n-----BEGIN"))
		if start < 0 {
			return nil
		}
		data = data[start+1:]
	}
	keyring, err := openpgp.SplitKeyring(data)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	var failures []error
	for _, raw := range keyring {
		if err := k.importCertificate(raw, source); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", path, err))
		}
	}
	switch {
	case len(keyring) == 0:
		return fmt.Errorf("%s: it contains no certificate", path)
	// At least one certificate was imported.
	case len(failures) < len(keyring):
		return nil
	}
	return errors.Join(failures...)
}

// readGiven imports the certificates from the files and the evidence that the user has
// passed.
func (k *keys) readGiven(files []string, bundle *verify.Evidence) error {
	for _, file := range files {
		err := k.readKeyring(file, k.fromFile)
		if errors.Is(err, errNotNamed) {
			return failure.Advise(err, "do not trust a certificate that the policy does not name; if it is newer than the policy, "+
				"pass the newer policy with --trust: the admin's command wrote it to policy-SERIAL.json in the directory where it ran")
		}
		if err != nil {
			return err
		}
	}
	for _, raw := range bundle.Certificates {
		if err := k.importCertificate(raw, k.fromEvidence); err != nil {
			return failure.Newf(failure.Unverified, "certificate in the evidence: %w", err)
		}
	}
	return k.readSignatures(bundle.Signatures)
}

// readExported imports the certificates of the previous export in dir. A damaged file is an
// error, because it may hold the only copy of a revocation.
func (k *keys) readExported(dir string) error {
	var files []string
	// Search both directories, because the files of a key move when a policy first names it
	// for approvals.
	for _, place := range []string{dir, filepath.Join(dir, approvedDir)} {
		for _, file := range filesIn(filepath.Join(place, "keys"), "", ".txt") {
			if slices.Contains(k.history.fingerprints(), strings.TrimSuffix(filepath.Base(file), ".txt")) {
				files = append(files, file)
			}
		}
		files = append(files, filesIn(filepath.Join(place, primaryDir), "", ".asc")...)
	}
	for _, file := range files {
		if err := k.readKeyring(file, nil); err != nil && !errors.Is(err, errNotNamed) {
			return failure.Advise(err, "restore the file from the published directory, or remove it and pass the newest certificate with --certificate")
		}
	}
	return nil
}

// readOverwritten adds the certificates in the keyrings that the export will replace to
// k.found, so that their revocations are preserved. An admin may have copied a revoked
// certificate over one of these files.
func (k *keys) readOverwritten(dir string) {
	var names []string
	for _, r := range k.history.keyrings() {
		names = append(names, r.dir()+r.name(), r.dir()+"retired/"+r.name())
	}
	for _, c := range k.certificates.of(k.history.fingerprints()) {
		names = append(names, primaryDir+primaryOf(c), approvedDir+primaryDir+primaryOf(c))
	}
	for _, name := range names {
		for _, ending := range []string{".asc", ".pgp"} {
			// Ignore errors: no client can have seen a revocation in a missing or damaged
			// file.
			data, _ := userfile.ReadDecoded(filepath.Join(dir, name+ending), openpgp.MaxKeyring)
			certificates, _ := openpgp.SplitKeyring(data)
			k.found = append(k.found, certificates...)
		}
	}
}

// readCarried imports the revoked certificates that a restore from backup has saved in the
// installation's directory.
func (k *keys) readCarried(installation string) error {
	carried, err := revoked.ReadCarried(installation)
	for _, r := range carried {
		_ = k.importCertificate(r.Certificate.Binary(), k.fromFile) // A certificate that no policy names is not exported.
		k.found = append(k.found, r.Signature)
	}
	return err
}

// readOptional imports certificates from files that the user did not name. A file that
// cannot be read causes only a warning.
func (k *keys) readOptional(warn func(string, ...any), files []string) {
	for _, file := range files {
		if err := k.readKeyring(file, k.fromFile); err != nil && !errors.Is(err, errNotNamed) {
			warn("%v; the file is ignored", err)
		}
	}
}

// download imports the certificates of the policies' keys from the dashboard. It skips
// those that the dashboard lacks.
func (k *keys) download(ctx context.Context, o Options) error {
	for _, fingerprint := range k.history.fingerprints() {
		data, err := o.Dashboard.Certificate(ctx, fingerprint)
		if err == nil {
			err = k.importCertificate(data, k.fromEvidence)
		}
		if err != nil && !errors.Is(err, monitor.ErrMissing) {
			return fmt.Errorf("downloading certificate %s: %w", fingerprint, err)
		}
	}
	return nil
}

// warnOfCertificates warns of missing certificates, of retired ones that may lack a
// revocation, and of current ones that are revoked or expired.
func (k *keys) warnOfCertificates(o Options) {
	for _, r := range k.history.keyrings() {
		for _, fingerprint := range slices.Concat(r.current, r.retired) {
			c := k.certificates[fingerprint]
			if c == nil {
				o.Warn("suite %s: the certificate with signing key %s is missing; copy the directory certificates from the signer's machine to %s, "+
					"or pass --certificate FILE, or --dashboard URL if you trust that server", r.suite, fingerprint, filepath.Join(o.Installation, "certificates"))
				continue
			}
			switch end, ends := c.Certificate().Expires(); {
			// The key is retired. Warn if its certificate came only from evidence or a
			// dashboard. The other cases are about current keys.
			case !slices.Contains(r.current, fingerprint):
				if k.fromEvidence[fingerprint] && !k.fromFile[fingerprint] && !isRevoked(c) {
					o.Warn("retired key %s may be revoked: evidence never shows a revocation, and a dashboard shows it only if the signer received it; pass the admins' certificate with --certificate", fingerprint)
				}
			case isRevoked(c):
				o.Warn("key %s is revoked, but policy %d uses it for the %v; replace it (docs/operate/stolen-key.md#an-openpgp-signing-key)", fingerprint, k.policy.Serial, r.purpose)
			case ends && !o.Now.Before(end) && k.isUsedByDNF(fingerprint):
				o.Warn("key %s for the %v expired at %v; replace it as reprosign doctor advises, and export again", fingerprint, r.purpose, attest.At(end))
			case ends && !o.Now.Before(end):
				o.Warn("key %s for the %v expired at %v; extend it with reprosign-signer key extend, and export again", fingerprint, r.purpose, attest.At(end))
			}
		}
	}
}
