package signerd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/revocations"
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

// currentKeys returns a function that reads the OpenPGP keys from the settings. While the
// settings cannot be read, the function returns the result of the last successful read, or
// the argument keys if there was none.
func currentKeys(file settingsFile, keys []signingkey.Key) func() []signingkey.Key {
	return func() []signingkey.Key {
		if s, err := file.read(); err == nil {
			keys = keyUses(s).OpenPGP
		}
		return keys
	}
}

// examineRevocations returns a finding for each certificate revocation in the signer's
// files that is not in the log yet, and so may be unknown to other signers. It uses the
// signer's copy of the log, so it works while no coordinator is reachable. It returns nil
// if that copy cannot be queried.
func (e *examiner) examineRevocations(ctx context.Context, keys []signingkey.Key) []health.Finding {
	logged, err := e.logCopy.Revocations(ctx)
	if err != nil {
		return nil // examineLog reports that the copy of the log does not respond.
	}
	var findings []health.Finding
	for _, r := range revocations.FindUnlogged(keys, signingkey.State(e.settings.State), logged) {
		findings = append(findings, health.Finding{
			Level: health.Problem, Topic: health.Certificate, Name: "revocation of " + r.Fingerprint, Advice: revocations.UnloggedAdvice,
			Text: "the revocation of certificate " + r.Fingerprint + " is not in the log yet, so other signers may still sign with its key",
		})
	}
	return findings
}

// Defaults returns the settings that apply where an operator gives none.
func Defaults() settings.Signer {
	return settings.Signer{Log: settings.DefaultLog, NetHSM: settings.NetHSM{Workers: 2}}
}

// keyUses returns the keys that the settings list for OpenPGP and for Secure Boot.
func keyUses(s settings.Signer) signingkey.Uses {
	var u signingkey.Uses
	for _, c := range s.Certificates {
		u.OpenPGP = append(u.OpenPGP, signingkey.Key{File: c.File, ID: c.Key})
	}
	for _, c := range s.SecureBoot {
		u.SecureBoot = append(u.SecureBoot, signingkey.Key{File: c.File, ID: c.Key})
	}
	return u
}

// readRevocations returns the OpenPGP revocations in the signer's certificate files and
// state directory. It skips files that cannot be read.
func readRevocations(s settings.Signer) openpgp.Revocations {
	return signingkey.Revocations(keyUses(s).OpenPGP, signingkey.State(s.State))
}

// settingsFile detects changes to the settings file of a running signer. It compares the
// file with its content at startup, so flags and environment variables do not cause
// differences.
type settingsFile struct {
	from  config.Source
	first settings.Signer // as read at startup
}

func watchSettings(from config.Source) settingsFile {
	f := settingsFile{from: from}
	f.first, _ = f.read() // Serve's caller has just read it successfully
	return f
}

func (f settingsFile) read() (settings.Signer, error) { return config.Load(f.from, Defaults()) }

// deviceReplaced reports whether the file names another NetHSM than at the start.
func (f settingsFile) deviceReplaced() bool {
	s, err := f.read()
	return err == nil && s.NetHSM.URL != f.first.NetHSM.URL
}

// examine returns a warning if the settings can no longer be read, or if a restarted signer
// would configure its device differently. current and readErr are the results of
// [settingsFile.read].
func (f settingsFile) examine(current settings.Signer, readErr error) []health.Finding {
	finding := health.Finding{Level: health.Warning, Topic: health.Signer, Name: "settings"}
	switch {
	case readErr != nil:
		finding.Text = "the signer can no longer read its configuration"
		finding.Detail = readErr.Error()
		finding.Advice = "fix the file, or the signer will not start again"
	case !sameDevice(current, f.first):
		finding.Text = "the running signer uses a device configuration that differs from its configuration file"
		finding.Detail = fmt.Sprintf("%s has changed since process %d started", f.from.File, os.Getpid())
		finding.Advice = "check the file, for a NetHSM with `reprosign hsm check`; then restart the signer: " +
			"`systemctl restart reprosign-signer`, or under `reprosign run`, `kill` its process"
	default:
		return nil
	}
	return []health.Finding{finding}
}

// sameDevice reports whether a signer would open its device in the same way with both settings.
func sameDevice(a, b settings.Signer) bool {
	for _, d := range settings.Devices() {
		if d.Location(a) != d.Location(b) || d.Secret(a) != d.Secret(b) {
			return false
		}
	}
	a.NetHSM.Tag = b.NetHSM.Tag // The signer does not use Tag and Boot, so ignore them.
	a.NetHSM.Boot = b.NetHSM.Boot
	return a.NetHSM == b.NetHSM && a.Softkey == b.Softkey && a.State == b.State
}
