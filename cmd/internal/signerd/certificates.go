package signerd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
)

// settingsPause is the time between two looks at the settings.
const settingsPause = time.Second

// loader gives the signer the certificates of its settings, also those that are added, extended
// or revoked while it runs. Other changes of the settings need a restart.
//
// A certificate that cannot be loaded stops nothing else. It may be a retired one whose file or
// key was deleted.
type loader struct {
	from    config.Source
	state   signingkey.State
	device  key.Device
	replace func(signer.Certificate) error
	counts  *deviceCounts
	waiting *waitingSigner
	log     *slog.Logger

	holdSecureBoot func(*authenticode.Certificate, key.SHA256Key) error

	listed      []signingkey.Key                           // in the last settings that could be read
	loaded      map[settings.Certificate][sha256.Size]byte // digests of the files
	held        map[string]signingkey.Certificate          // by fingerprint; also those that left the settings
	revocations openpgp.Revocations
	lastLogged  string // the last error
}

// watch returns when ctx ends.
func (l *loader) watch(ctx context.Context) error {
	pauses := retry.Pauses{First: settingsPause, Longest: devicePause}
	for {
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
		s, err := config.Load(l.from, Defaults())
		if err == nil {
			err = l.loadAll(ctx, s)
		} else { // a mistake in the settings must not hold back a revocation
			err = errors.Join(err, l.revoke(ctx))
		}
		if l.report(ctx, err); err == nil {
			pauses.Reset()
		}
	}
}

// report logs an error once. If the device keeps all certificates from being loaded, as one with
// another TLS key does, those who wait for signatures are told too.
func (l *loader) report(ctx context.Context, err error) {
	if len(l.loaded) == 0 && (isTemporary(err) || errors.Is(err, key.ErrMisconfigured)) {
		l.waiting.waitFor(err)
	} else {
		l.waiting.proceed()
	}
	if err == nil {
		l.lastLogged = ""
	} else if reason := err.Error(); reason != l.lastLogged && ctx.Err() == nil {
		l.log.WarnContext(ctx, "loading certificates failed", slog.Any("reason", err))
		l.lastLogged = reason
	}
}

// loadAll loads the files that have changed since the last call.
func (l *loader) loadAll(ctx context.Context, s settings.Signer) error {
	if l.loaded == nil {
		l.loaded = map[settings.Certificate][sha256.Size]byte{}
		l.held = map[string]signingkey.Certificate{}
	}
	l.listed = keyUses(s).OpenPGP
	// First, because loading a file can fail, or wait for the device.
	errs := []error{l.revoke(ctx)}
	for _, entry := range s.Certificates {
		data, err := userfile.ReadFile(entry.File, openpgp.MaxPublishedFile)
		if digest := sha256.Sum256(data); err == nil && digest != l.loaded[entry] {
			if err = l.load(ctx, entry, data); err == nil {
				l.loaded[entry] = digest
			}
		}
		errs = append(errs, err)
	}
	for _, entry := range keyUses(s).SecureBoot {
		errs = append(errs, l.loadSecureBoot(ctx, keyUses(s), entry))
	}
	return errors.Join(errs...)
}

// revoke stops each held certificate that any of the signer's files revokes.
func (l *loader) revoke(ctx context.Context) error {
	l.revocations = signingkey.Revocations(l.listed, l.state)
	var errs []error
	for fingerprint, before := range l.held {
		c := before.With(l.revocations)
		if c == before {
			continue
		}
		if err := errors.Join(l.replace(signer.Certificate{Certificate: c.Certificate(), Revoked: true}), l.state.Use(c)); err != nil {
			errs = append(errs, err)
			continue
		}
		l.held[fingerprint] = c
		l.log.WarnContext(ctx, "certificate revoked", slog.String("certificate", fingerprint), slog.String("validity", c.Validity()))
	}
	return errors.Join(errs...)
}

func (l *loader) load(ctx context.Context, entry settings.Certificate, data []byte) error {
	c, err := signingkey.Parse(entry.File, data)
	if err != nil {
		return err
	}
	if id := l.counts.keyOf(c.Fingerprint()); id != "" && id != entry.Key {
		return fmt.Errorf("certificate %s is named twice, for keys %q and %q; remove one table and restart the signer", c.Fingerprint(), id, entry.Key)
	}
	c, refusal, err := l.state.Choose(c.With(l.revocations))
	if err != nil {
		return err
	}
	if refusal != "" {
		l.log.ErrorContext(ctx, "certificate refused, using its earlier version", slog.String("reason", refusal))
	}
	l.held[c.Fingerprint()] = c
	// Stored first, so that no restart goes back behind a version that has signed.
	stored := l.state.Use(c)
	return errors.Join(stored, l.hold(ctx, c, entry.Key))
}

func (l *loader) hold(ctx context.Context, c signingkey.Certificate, id string) error {
	held := signer.Certificate{Certificate: c.Certificate(), Revoked: c.Revoked()}
	if held.Revoked { // at once, even if the device is unavailable
		if err := l.replace(held); err != nil {
			return err
		}
	}
	k, err := l.device.Open(ctx, id)
	if held.Revoked && errors.Is(err, key.ErrMisconfigured) { // its key was deleted
		return nil
	}
	if err != nil {
		return err
	}
	held.Key = k
	if err := l.replace(held); err != nil {
		return err
	}
	l.counts.add(c.Fingerprint(), id)
	l.log.InfoContext(ctx, "certificate loaded", slog.String("certificate", c.Fingerprint()), slog.String("key", id), slog.String("validity", c.Validity()))
	return nil
}
