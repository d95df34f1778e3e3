package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// signerTimeout is how long a running signer gets to load a certificate.
const signerTimeout = 15 * time.Second

// NewKey describes an additional key for a signer.
type NewKey struct {
	Signer string  // path of the signer's settings file
	UserID string  // OpenPGP user id, if the HSM creates the key
	Type   KeyType // key type, if the HSM creates the key
	// Approved is true if the key signs files that people have approved instead of rebuilt.
	// The user id of a new key then notes this.
	Approved bool
	Lifetime *time.Duration // as in [SigningKey]; only for [Installer.AddKey]
	Import   KeyImport
}

// AddKey creates or imports the key id in the HSM of the signer on this machine, adds its
// certificate to the signer's settings, and waits until a running signer has loaded it.
func (i Installer) AddKey(ctx context.Context, id string, k NewKey) (Certificate, error) {
	s, err := RequireSigner(k.Signer)
	if err != nil {
		return Certificate{}, err
	}
	existing, err := i.readKey(k.Import)
	if err != nil {
		return Certificate{}, err
	}
	defer existing.Forget()
	key := SigningKey{ID: id, UserID: k.UserID, Type: k.Type, Approved: k.Approved, Lifetime: k.Lifetime}
	return i.addKey(ctx, s, key, existing)
}

// addKey implements [Installer.AddKey] for the signer s. If existing is nil, it creates a
// new key, and otherwise it imports that key.
func (i Installer) addKey(ctx context.Context, s *Signer, k SigningKey, existing *signingkey.Existing) (Certificate, error) {
	if err := i.Driver.CheckID(k.ID); err != nil {
		return Certificate{}, failure.New(failure.Usage, err)
	}
	if err := k.Type.Check(); err != nil {
		return Certificate{}, failure.New(failure.Usage, err)
	}
	if err := s.Uses().CheckOpenPGP(k.ID, nil); err != nil {
		return Certificate{}, failure.New(failure.Usage, err)
	}
	// If the settings already have a table for this key, it supplies the defaults.
	for _, entry := range s.Certificates {
		if entry.Key == k.ID {
			k.Type = cmp.Or(k.Type, KeyType(entry.Type))
			k.UserID = cmp.Or(k.UserID, entry.UserID)
		}
	}
	importedFingerprint := ""
	k.Imported = existing != nil
	if k.Imported {
		importedFingerprint = existing.Certificate().Fingerprint()
		// Check that this is not a Secure Boot key before the import makes a test signature
		// with it.
		if err := s.Uses().CheckOpenPGP(k.ID, existing.Certificate().SigningKey()); err != nil {
			return Certificate{}, err
		}
	} else if strings.TrimSpace(k.UserID) == "" {
		return Certificate{}, failure.Usagef("a new key needs --user-id, such as 'Example <packages@example.org>'")
	} else if k.Approved {
		k.UserID = withComment(k.UserID, approvedComment)
	}
	if d, ok := i.Devices[s.Kind()]; ok {
		s.keyID = d.KeyID
	}
	c, err := s.addKey(ctx, k.ID, importedFingerprint, func(ctx context.Context) ([]byte, error) {
		hsm, err := i.openDevice(ctx, s)
		if err != nil {
			return nil, err
		}
		defer hsm.Close()
		return i.provideKey(ctx, revocableHSM{hsm, s.Place(), i.Hint}, k, existing)
	})
	if err == nil && k.Imported {
		err = existing.KeepSubkeys(c.File, i.Hint)
	}
	if err != nil {
		return c, failure.Advise(err, "nothing is lost: fix the cause and run the command again, and it continues")
	}
	return c, i.awaitSigner(ctx, s, c.Fingerprint())
}

// awaitSigner waits up to signerTimeout until a running signer has loaded the certificate
// with fingerprint. It returns an error only if ctx ends, and reports other problems as a
// note or a warning.
func (i Installer) awaitSigner(ctx context.Context, s *Signer, fingerprint string) error {
	within, cancel := context.WithTimeout(ctx, signerTimeout)
	defer cancel()
	switch err := s.awaitCertificate(within, fingerprint); {
	case errors.Is(err, syscall.ECONNREFUSED):
		i.Note("the signer is not running; it reads the certificate when it starts")
	case err != nil && ctx.Err() == nil:
		i.Warn("the signer has not loaded the certificate (%v); its log says why", err)
	}
	return ctx.Err()
}

// CreateKey creates a key in hsm, and writes its revocation certificate and then its
// certificate. entry, a [[certificate]] table of the signer's settings, describes the key.
// If the certificate file already exists, CreateKey only reads it.
func (s *Signer) CreateKey(ctx context.Context, hsm HSM, entry settings.Certificate, hint func(format string, args ...any)) (Certificate, error) {
	k := SigningKey{ID: entry.Key, UserID: entry.UserID, Type: KeyType(entry.Type)}
	return s.addKey(ctx, entry.Key, "", func(ctx context.Context) ([]byte, error) {
		return certify(ctx, revocableHSM{hsm, s.Place(), hint}, k)
	})
}

// maxMetrics bounds the signer's metrics, in bytes.
const maxMetrics = 4 << 20

// awaitCertificate polls the signer's metrics until they count the signatures of the
// certificate with fingerprint, which shows that the signer has loaded it. It returns at
// once if the signer has no listen address.
func (s *Signer) awaitCertificate(ctx context.Context, fingerprint string) error {
	if s.Listen == "" {
		return nil
	}
	pauses := retry.Pauses{First: 100 * time.Millisecond, Longest: time.Second}
	for {
		metrics, err := s.metrics(ctx)
		if err != nil {
			return fmt.Errorf("asking the signer: %w", err)
		}
		if bytes.Contains(metrics, []byte(`certificate="`+fingerprint+`"`)) {
			return nil
		}
		if err := pauses.Wait(ctx); err != nil {
			return fmt.Errorf("waiting for the signer: %w", err)
		}
	}
}

func (s *Signer) metrics(ctx context.Context) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.Listen+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	resp, err := httpclient.New(httpclient.Options{Redirects: true}).Do(request)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(io.LimitReader(resp.Body, maxMetrics))
}
