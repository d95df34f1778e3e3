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

// settingsPollInterval is how often the loader rereads the settings while there are no
// errors.
const settingsPollInterval = time.Second

// loader passes the certificates in the settings to the signer, including those that are
// added, extended or revoked while the signer runs. A certificate is the public part of a
// signing key in the device. Other changes of the settings need a restart.
//
// A certificate that fails to load does not affect the others. It may be a retired
// certificate whose file or key was deleted.
//
// Call [loader.loadAll] once, pass its result to [loader.report], and then call
// [loader.watch]. A loader is not safe for concurrent use.
type loader struct {
	from   config.Source
	state  signingkey.State
	device key.Device
	// replaceInSigner gives the signer an OpenPGP certificate, in place of any earlier
	// version.
	replaceInSigner func(signer.Certificate) error
	counts          *deviceCounts
	waiting         *waitingSigner
	log             *slog.Logger

	// holdSecureBoot gives the signer a Secure Boot certificate and its key.
	holdSecureBoot func(*authenticode.Certificate, key.SHA256Key) error

	listedKeys    []signingkey.Key                           // OpenPGP keys of the last readable settings
	loadedDigests map[settings.Certificate][sha256.Size]byte // digest of each file when it was last loaded
	held          map[string]signingkey.Certificate          // chosen version of each certificate by fingerprint, including those removed from the settings
	revocations   openpgp.Revocations
	lastLogged    string // text of the last error that was logged
}

// watch reloads the settings and the certificates periodically until ctx is done. It backs
// off after errors.
func (l *loader) watch(ctx context.Context) error {
	pauses := retry.Pauses{First: settingsPollInterval, Longest: maxDeviceBackoff}
	for {
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
		s, err := config.Load(l.from, Defaults())
		if err == nil {
			err = l.loadAll(ctx, s)
		} else {
			// A mistake in the settings must not hold back a revocation.
			err = errors.Join(err, l.applyRevocations(ctx))
		}
		l.report(ctx, err)
		if err == nil {
			pauses.Reset()
		}
	}
}

// report logs err, the result of a reload, unless it repeats the previous error. If no
// OpenPGP certificate has been loaded and the device is the cause, for example because its
// TLS key has changed, report also makes the signer refuse signature requests with the
// device's fault. Otherwise it ends such refusals.
func (l *loader) report(ctx context.Context, err error) {
	causedByDevice := isTemporary(err) || errors.Is(err, key.ErrMisconfigured)
	if len(l.loadedDigests) == 0 && causedByDevice {
		l.waiting.startWaiting(err)
	} else {
		l.waiting.stopWaiting()
	}
	if err == nil {
		l.lastLogged = ""
		return
	}
	if reason := err.Error(); reason != l.lastLogged && ctx.Err() == nil {
		l.log.WarnContext(ctx, "loading certificates failed", slog.Any("reason", err))
		l.lastLogged = reason
	}
}

// loadAll applies the known revocations, and loads the certificates in s that are new, have
// changed, or failed to load before.
func (l *loader) loadAll(ctx context.Context, s settings.Signer) error {
	if l.loadedDigests == nil {
		l.loadedDigests = map[settings.Certificate][sha256.Size]byte{}
		l.held = map[string]signingkey.Certificate{}
	}
	l.listedKeys = keyUses(s).OpenPGP
	// Revocations come first, because loading a file can fail, or wait for the device.
	errs := []error{l.applyRevocations(ctx)}
	for _, entry := range s.Certificates {
		errs = append(errs, l.loadIfChanged(ctx, entry))
	}
	for _, entry := range keyUses(s).SecureBoot {
		errs = append(errs, l.loadSecureBoot(ctx, keyUses(s), entry))
	}
	return errors.Join(errs...)
}

// loadIfChanged loads a certificate, unless its file is the same as when it was last loaded. After a
// failure it does not store the file's digest, so that the next call tries again.
func (l *loader) loadIfChanged(ctx context.Context, entry settings.Certificate) error {
	data, err := userfile.ReadDecoded(entry.File, openpgp.MaxPublishedFile)
	if err != nil {
		return err
	}
	digest := sha256.Sum256(data)
	if digest == l.loadedDigests[entry] {
		return nil
	}
	if err := l.loadCertificate(ctx, entry, data); err != nil {
		return err
	}
	l.loadedDigests[entry] = digest
	return nil
}

// applyRevocations rereads the revocations in all of the signer's certificate files, and
// applies them to the loaded certificates.
func (l *loader) applyRevocations(ctx context.Context) error {
	l.revocations = signingkey.Revocations(l.listedKeys, l.state)
	var errs []error
	for fingerprint, before := range l.held {
		// With returns an equal value unless it adds a revocation.
		c := before.With(l.revocations)
		if c == before {
			continue
		}
		// The signer must stop using the key even if the disk fails, and the revocation must be stored
		// even if the signer refuses it. So neither step depends on the other.
		errReplace := l.replaceInSigner(signer.Certificate{Certificate: c.Certificate(), Revoked: true})
		errStore := l.state.Use(c)
		if err := errors.Join(errReplace, errStore); err != nil {
			errs = append(errs, err)
			continue
		}
		l.held[fingerprint] = c
		l.log.WarnContext(ctx, "certificate revoked", slog.String("certificate", fingerprint), slog.String("validity", c.Validity()))
	}
	return errors.Join(errs...)
}

// loadCertificate parses data, the content of entry's file, stores the certificate in the
// signer's state, and passes it to the signer. If data may not replace the version that was
// used before, that version is kept.
func (l *loader) loadCertificate(ctx context.Context, entry settings.Certificate, data []byte) error {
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
	// The loader stores the version before the signer gets it. Otherwise a restart could return to an
	// older version than the one that has signed.
	errStore := l.state.Use(c)
	errHand := l.handToSigner(ctx, c, entry.Key)
	return errors.Join(errStore, errHand)
}

// handToSigner opens the key id in the device, and passes it to the signer together with c.
// It then adds the key to l.counts. A revoked certificate is first passed without its key.
func (l *loader) handToSigner(ctx context.Context, c signingkey.Certificate, id string) error {
	forSigner := signer.Certificate{Certificate: c.Certificate(), Revoked: c.Revoked()}
	// The signer must learn of a revocation at once, even if the device is unavailable.
	if forSigner.Revoked {
		if err := l.replaceInSigner(forSigner); err != nil {
			return err
		}
	}
	k, err := l.device.Open(ctx, id)
	if forSigner.Revoked && errors.Is(err, key.ErrMisconfigured) {
		// The operator may delete the key of a revoked certificate.
		return nil
	}
	if err != nil {
		return err
	}
	forSigner.Key = k
	if err := l.replaceInSigner(forSigner); err != nil {
		return err
	}
	l.counts.add(c.Fingerprint(), id)
	l.log.InfoContext(ctx, "certificate loaded", slog.String("certificate", c.Fingerprint()), slog.String("key", id), slog.String("validity", c.Validity()))
	return nil
}
