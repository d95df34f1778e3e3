package signerd

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
	"github.com/reprosign/reprosign/signer/key"
)

// openSecureBoot opens the key id for Secure Boot. It returns an error if an OpenPGP
// certificate in uses has the same key, because a Secure Boot key must sign nothing else.
func openSecureBoot(ctx context.Context, device key.Device, uses signingkey.Uses, id string) (key.SHA256Key, error) {
	k, err := key.OpenSHA256(ctx, device, id)
	if err != nil {
		return nil, err
	}
	if err := uses.CheckSecureBoot(id, k.Public()); err != nil {
		return nil, err
	}
	return k, nil
}

// openCertified is like [openSecureBoot], but also checks that the key belongs to c.
func openCertified(ctx context.Context, device key.Device, uses signingkey.Uses, id string, c signingkey.X509) (key.SHA256Key, error) {
	k, err := openSecureBoot(ctx, device, uses, id)
	if err != nil {
		return nil, err
	}
	return k, c.CheckKey(id, k.Public())
}

// loadSecureBoot passes a Secure Boot certificate and its key to the signer, unless it is
// already loaded. An X.509 certificate needs no reloading, because any change gives it a
// new fingerprint.
func (l *loader) loadSecureBoot(ctx context.Context, uses signingkey.Uses, entry signingkey.Key) error {
	c, err := signingkey.ReadX509(entry.File)
	if err != nil {
		return err
	}
	alreadyLoaded := l.counts.keyOf(c.Fingerprint()) != ""
	if alreadyLoaded {
		return nil
	}
	k, err := openCertified(ctx, l.device, uses, entry.ID, c)
	if err != nil {
		return err
	}
	if err := l.holdSecureBoot(c.Certificate, k); err != nil {
		return err
	}
	l.counts.add(c.Fingerprint(), entry.ID)
	l.log.InfoContext(ctx, "certificate for Secure Boot loaded", slog.String("certificate", c.Fingerprint()), slog.String("key", entry.ID))
	return nil
}

// examineSecureBoot returns the health findings about the certificates for Secure Boot. It
// ignores temporary errors of the device, and does not open the keys if deviceWorks is
// false, because a failure of the whole device says nothing about any one key.
func (e *examiner) examineSecureBoot(ctx context.Context, p *policy.Policy, uses signingkey.Uses, deviceWorks bool) []health.Finding {
	return keyhealth.OfSecureBoot(p, uses.SecureBoot, func(id string, c signingkey.X509) error {
		if !deviceWorks {
			return nil
		}
		if _, err := openCertified(ctx, e.device, uses, id, c); !isTemporary(err) {
			return err
		}
		return nil
	})
}

// checkSecureBoot checks that the device has the key of entry, a table [[secure_boot]] of
// the settings, and returns a description for the report. version is the newest policy, or
// nil if it is unknown.
func checkSecureBoot(ctx context.Context, device key.Device, uses signingkey.Uses, entry signingkey.Key, version *policy.Version) (string, error) {
	c, err := signingkey.ReadX509(entry.File)
	if err != nil {
		return "", err
	}
	within, cancel := context.WithTimeout(ctx, daemon.CheckTime)
	defer cancel()
	if _, err := openCertified(within, device, uses, entry.ID, c); err != nil {
		return "", err
	}
	found := fmt.Sprintf("%s is key %q in the device, for Secure Boot", c.Fingerprint(), entry.ID)
	// It is not an error if the policy does not name the certificate. After a certificate
	// is removed from the policy, its table stays in the settings, so that monitors still
	// get the signature count of a key that firmware trusts.
	namesCertificate := func(s policy.Suite) bool { return slices.Contains(s.SecureBoot, c.Fingerprint()) }
	if version != nil && !slices.ContainsFunc(version.Suites, namesCertificate) {
		found += fmt.Sprintf("; policy %d does not name it, so it signs nothing", version.Serial)
	}
	return found, nil
}
