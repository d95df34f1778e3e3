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

// NewKey says how a signer gets one more key.
type NewKey struct {
	Signer string  // file with the signer's settings
	UserID string  // of a key that the HSM creates
	Type   KeyType // of that key
	// Approved says that this key is for approvals. Its user id then says so.
	Approved bool
	Import   KeyImport
}

// AddKey has the HSM of the signer on this machine create or import a key with an id, adds its
// certificate to the signer's settings, and waits until a running signer has loaded it.
func (i Installer) AddKey(ctx context.Context, id string, k NewKey) (Certificate, error) {
	s, err := RequireSigner(k.Signer)
	if err != nil {
		return Certificate{}, err
	}
	old, err := i.readKey(k.Import)
	if err != nil {
		return Certificate{}, err
	}
	defer old.Forget()
	key := SigningKey{ID: id, UserID: k.UserID, Type: k.Type, Approved: k.Approved}
	key.forRPM = k.Type.impliesRPM() && !k.Approved
	return i.addKey(ctx, s, key, old)
}

// addKey gives a signer the old key, or a new one if that is nil.
func (i Installer) addKey(ctx context.Context, s *Signer, k SigningKey, old *signingkey.Existing) (Certificate, error) {
	if err := i.Driver.CheckID(k.ID); err != nil {
		return Certificate{}, failure.New(failure.Usage, err)
	}
	if err := k.Type.Check(); err != nil {
		return Certificate{}, failure.New(failure.Usage, err)
	}
	if err := s.Uses().CheckOpenPGP(k.ID, nil); err != nil {
		return Certificate{}, failure.New(failure.Usage, err)
	}
	for _, held := range s.Certificates {
		if held.Key == k.ID {
			k.Type = cmp.Or(k.Type, KeyType(held.Type))
			k.forRPM = k.forRPM || KeyType(held.Type).impliesRPM()
			k.UserID = cmp.Or(k.UserID, held.UserID)
		}
	}
	imported := ""
	k.Imported = old != nil
	if k.Imported {
		imported = old.Certificate().Fingerprint()
		if err := s.Uses().CheckOpenPGP(k.ID, old.Certificate().SigningKey()); err != nil { // before its test signature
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
	c, err := s.addKey(ctx, k.ID, imported, func(ctx context.Context) ([]byte, error) {
		hsm, err := i.openDevice(ctx, s)
		if err != nil {
			return nil, err
		}
		defer hsm.Close()
		return i.provideKey(ctx, revocableHSM{hsm, s.Place(), i.Hint}, k, old)
	})
	if err == nil && k.Imported {
		err = old.KeepSubkeys(c.File, i.Hint)
	}
	if err != nil {
		return c, failure.Advise(err, "nothing is lost: fix the cause and run the command again, and it continues")
	}
	return c, i.awaitSigner(ctx, s, c.Fingerprint())
}

// awaitSigner waits until a running signer has loaded a certificate. It fails only if ctx ends.
func (i Installer) awaitSigner(ctx context.Context, s *Signer, fingerprint string) error {
	within, cancel := context.WithTimeout(ctx, signerTimeout)
	defer cancel()
	switch err := s.awaitCertificate(within, fingerprint); {
	case errors.Is(err, syscall.ECONNREFUSED):
		i.Note("the signer is not running; it reads the certificate when it starts")
	case err != nil && ctx.Err() == nil:
		i.Warn("the signer has not loaded the certificate (%v); its log says why, and an older version needs a restart", err)
	}
	return ctx.Err()
}

// CreateKey has an HSM create a key that the settings name, unless it has it. It writes the key's
// revocation certificate, and then its certificate.
func (s *Signer) CreateKey(ctx context.Context, hsm HSM, held settings.Certificate, hint func(format string, args ...any)) (Certificate, error) {
	k := SigningKey{ID: held.Key, UserID: held.UserID, Type: KeyType(held.Type)}
	k.forRPM = k.Type.impliesRPM()
	return s.addKey(ctx, held.Key, "", func(ctx context.Context) ([]byte, error) {
		return certify(ctx, revocableHSM{hsm, s.Place(), hint}, k)
	})
}

// maxMetrics bounds the signer's metrics, in bytes.
const maxMetrics = 4 << 20

// awaitCertificate returns when the running signer has loaded a certificate: its metrics then
// count the key's signatures. Without an address for them it returns at once.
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
