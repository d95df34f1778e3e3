package signerd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
)

// examiner runs the signer's health checks. It detects conditions that prevent signing now,
// or soon will. Among other things it checks the ledger (logCopy), the signer's verified
// copy of the log.
type examiner struct {
	*health.Recent

	settings settings.Signer
	file     settingsFile
	key      attest.VerifierKey // the key with which the signer signs its decisions
	device   key.Device
	logCopy  *ledger.Ledger
	service  *signer.Signer

	checkpoint atomic.Pointer[[]byte] // newest checkpoint that the ledger has verified
}

func newExaminer(s settings.Signer, file settingsFile, own attest.VerifierKey, device key.Device, logCopy *ledger.Ledger, service *signer.Signer) *examiner {
	e := &examiner{settings: s, file: file, key: own, device: device, logCopy: logCopy, service: service}
	e.Recent = health.NewRecent(e.examine)
	return e
}

// report returns the signer's health for a coordinator: the findings without their details,
// and the newest verified checkpoint.
func (e *examiner) report(ctx context.Context) bus.Health {
	h := bus.Health{Findings: health.WithoutDetails(e.Findings(ctx))}
	if checkpoint := e.checkpoint.Load(); checkpoint != nil {
		h.Checkpoint = *checkpoint
	}
	return h
}

// revocations returns the revocations in the signer's files. It reads the files instead of
// using the loaded certificates, because the signer may still be waiting for its device.
func (e *examiner) revocations() [][]byte {
	s := e.settings
	if current, err := e.file.read(); err == nil {
		s.Certificates = current.Certificates
	}
	return readRevocations(s)
}

// examine checks the log, the disk, the settings file, the device, the policy and the
// certificates, and returns the findings.
func (e *examiner) examine(ctx context.Context) []health.Finding {
	logFinding, hasRPMHeaders := e.examineLog(ctx)
	findings := []health.Finding{logFinding, health.OfDisk(health.SignerDisk, e.settings.State)}
	// Certificates can be added while the signer runs, so prefer the current settings file to
	// the settings from startup.
	configured := e.settings
	current, err := e.file.read()
	if err == nil {
		configured = current
	}
	settingsFindings := e.file.examine(current, err)
	deviceErr := probeDevice(ctx, e.device, configured.Certificates)
	ofDevice := deviceFindings(deviceErr, e.settings.NetHSM.URL != "")
	deviceWorks := health.Worst(ofDevice) != health.Stopped
	// If the device fails, and the settings file is readable but now configures the device
	// differently, waiting does not help. Give the advice to restart instead.
	if !deviceWorks && err == nil && len(settingsFindings) > 0 {
		ofDevice[0].Advice = settingsFindings[0].Advice
	}
	certificates, unusable := e.examineCertificates(ctx, e.service.Held(), configured.Certificates, deviceWorks)
	// findings[0] is logFinding. A signer that has halted, or is still reading the log, may
	// not know the newest policy, so the checks that need the policy are then skipped.
	checkpoint, newest, err := e.logCopy.Verified(ctx)
	if err == nil {
		e.checkpoint.Store(&checkpoint)
	}
	// A single signer switches to short signatures by itself.
	if err == nil && hasRPMHeaders && len(newest.Signers) > 1 {
		findings = append(findings, health.OfRPMSignatures(e.service.ShortRPMSignaturesFrom(), time.Now()))
	}
	if now := time.Now(); err == nil && findings[0].Level == health.OK {
		findings = slices.Concat(findings, health.OfPolicy(&newest.Policy, now), keyhealth.OfCertificates(&newest.Policy, certificates, now),
			e.examineSecureBoot(ctx, &newest.Policy, keyUses(configured), deviceWorks), health.OfOwnKey("signer", e.key, newest.SignerKey))
	}
	unloggedRevocations := e.examineRevocations(ctx, keyUses(configured).OpenPGP)
	return health.Merge(findings, unusable, unloggedRevocations, ofDevice, settingsFindings)
}

// examineLog makes the ledger catch up with the log, and returns a finding about the
// result. Without this request, an idle ledger would notice that the coordinator's database
// has lost entries only when its long poll times out. hasRPMHeaders reports whether the log
// contains a decision about an rpm header; it is false if the ledger could not be queried.
func (e *examiner) examineLog(ctx context.Context) (f health.Finding, hasRPMHeaders bool) {
	const timeout = 5 * time.Second // leaves time for the device's check
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// The query does not wait for any entry that is not in the log yet.
	err := e.logCopy.Ask(ctx, 0, nil, func(v ledger.View) error {
		hasRPMHeaders = v.HasRPMHeaders()
		return nil
	})
	errHalted := e.logCopy.Ready(ctx)
	f = health.Finding{Level: health.Stopped, Topic: health.Signer}
	switch {
	case errors.Is(errHalted, ledger.ErrShrunk):
		f = health.Forked("the signer has verified more entries than the database has")
		f.Advice += "; if that is done, the next log only waits for its witnesses"
		f.Detail = errHalted.Error()
	case errors.Is(errHalted, ledger.ErrForked):
		f = health.Forked("the signer has verified other entries than the database has")
		f.Detail = errHalted.Error()
	case errors.Is(errHalted, translog.ErrPinNotLogged):
		f.Text = "the signer has halted until its pinned policy is in the log"
		f.Detail = errHalted.Error()
		f.Advice = "if the log waits for witnesses, as after a restore, the signer continues when they cosign; otherwise submit that policy"
	case errHalted != nil:
		f.Text = "the signer has halted"
		f.Detail = errHalted.Error()
		f.Advice = "`reprosign doctor` on its machine names the reason; docs/operate/troubleshooting.md, \"The signer has halted\", says what to do"
	case err != nil:
		// The error is temporary, or another finding reports its cause.
		f.Topic = health.Process
		f.Name = "signer"
		f.Text = "the signer has not read the whole log"
		f.Detail = err.Error()
	default:
		f.Level = health.OK
		f.Text = "the signer has read the whole log"
	}
	return f, hasRPMHeaders
}

// examineCertificates compares the certificates that the signer has loaded with those that
// are configured. held lists the certificates to check against the policy:
//
//   - each loaded certificate
//   - each other configured certificate that is revoked, has a faulty key, or is expected
//     to load soon
//
// A faulty key is recorded in the certificate's KeyFault. If deviceWorks is false, the keys
// cannot be checked, and are assumed to be sound. unusable has the findings about
// configured files that the signer cannot use.
func (e *examiner) examineCertificates(ctx context.Context, loaded []*openpgp.Certificate, configured []settings.Certificate, deviceWorks bool) (held []keyhealth.Held, unusable []health.Finding) {
	for _, c := range loaded {
		held = append(held, keyhealth.Held{Certificate: c})
	}
	revocations := e.revocations()
	for _, c := range configured {
		fromFile, err := keyhealth.ReadCertificate(c.File, revocations)
		if err != nil {
			unusable = append(unusable, keyhealth.Unusable(c.File, err))
			continue
		}
		// heldAt is negative if the certificate is not among those found so far, which
		// means that the signer has not loaded it.
		heldAt := slices.IndexFunc(held, func(h keyhealth.Held) bool { return h.Fingerprint() == fromFile.Fingerprint() })
		if heldAt >= 0 {
			held[heldAt].File = c.File
		}
		if fromFile.Revoked {
			if heldAt < 0 {
				held = append(held, fromFile)
			}
			continue
		}
		// This second read also checks that the file may replace the version that the signer
		// has used before.
		_, errFile := readCertificate(c.File, e.settings)
		if errFile != nil {
			unusable = append(unusable, keyhealth.Unusable(c.File, errFile)) // an earlier version may still sign
		}
		// From here on, err is the state of the certificate's key. Without a working
		// device, treat the key as temporarily unavailable.
		err = key.ErrUnavailable
		if deviceWorks {
			err = e.checkKey(ctx, c.Key, fromFile.Certificate, heldAt >= 0)
		}
		switch {
		case heldAt >= 0 && isKeyFault(err):
			held[heldAt].KeyFault = err
		case heldAt < 0 && isKeyFault(err):
			fromFile.KeyFault = err
			held = append(held, fromFile)
		case heldAt < 0 && isTemporary(err):
			held = append(held, fromFile) // it is loaded when the device is back
		case heldAt < 0 && err == nil && errFile == nil:
			held = append(held, fromFile) // The device is back, and the loader tries again within seconds.
		}
	}
	return held, unusable
}

// checkKey checks that the device has the key id, and that it is the signing key of c. If
// isLoaded is true, the signer has already compared the key with c, so checkKey only
// queries the key's signature count.
func (e *examiner) checkKey(ctx context.Context, id string, c *openpgp.Certificate, isLoaded bool) error {
	if isLoaded {
		_, err := e.device.Signatures(ctx, id)
		return err
	}
	k, err := e.device.Open(ctx, id)
	if err != nil {
		return err
	}
	if !key.SamePublic(k.Public(), c.SigningKey()) {
		return fmt.Errorf("%w: key %q in the device is not the key of this certificate; if it was replaced, give the name back to the old key", key.ErrMisconfigured, id)
	}
	return nil
}

// isKeyFault reports whether err, returned by a working device, means that a particular key
// cannot sign.
func isKeyFault(err error) bool {
	return errors.Is(err, key.ErrMisconfigured) || errors.Is(err, key.ErrWrongSignature)
}

// deviceFindings converts the result of [probeDevice] to findings. Their Text is shown to
// every client that waits for a signature.
func deviceFindings(err error, isNetHSM bool) []health.Finding {
	f := health.Finding{Level: health.OK, Topic: health.Device, Text: "the signing device answers"}
	switch {
	case err == nil:
		return []health.Finding{f}
	case errors.Is(err, key.ErrNoCount):
		return []health.Finding{f, health.Uncounted}
	}
	f.Level = health.Stopped
	f.Text = deviceFault(err)
	f.Detail = err.Error()
	f.Advice = "docs/operate/troubleshooting.md, \"The HSM does not sign\", says what to do; signing then continues by itself"
	if isNetHSM && errors.Is(err, key.ErrLocked) {
		f.Advice = "if it is locked, run `reprosign hsm unlock` on the signer's machine; if it is new or was reset, run `reprosign hsm restore` there; otherwise " + f.Advice
	}
	return []health.Finding{f}
}

// deviceFault describes the device's error err in a sentence that is safe to publish.
func deviceFault(err error) string {
	if errors.Is(err, errPassphraseFile) {
		return "the signer cannot use the file with its passphrase for the signing device"
	}
	unavailable := key.Fault(key.ErrUnavailable)
	if errors.Is(err, context.DeadlineExceeded) {
		unavailable += ": it is busy or does not answer"
	}
	if errors.Is(err, key.ErrUnavailable) {
		return unavailable
	}
	return cmp.Or(key.Fault(err), unavailable)
}

// readinessTimeout limits how long the readiness check waits for the ledger (the signer's
// verified copy of the log), and again for the device. A signer that fails the check tells
// the bus, so that requests go to another signer if there is one.
const readinessTimeout = 5 * time.Second

// checkReady returns an error if this signer cannot work because of its ledger or its
// device. The error's text is safe to publish. A missing certificate is not checked here:
// it affects only individual requests, which fail as unavailable.
func (e *examiner) checkReady(ctx context.Context) error {
	if err := e.checkLedgerReady(ctx); err != nil {
		return err
	}
	effective := e.settings
	if current, err := e.file.read(); err == nil {
		effective = current
	}
	ctx, cancel := context.WithTimeout(ctx, readinessTimeout)
	defer cancel()
	return checkDeviceWorks(func() error { return probeDevice(ctx, e.device, effective.Certificates) }, e.service.Signatures)
}

// checkLedgerReady returns an error if the ledger has halted or stays busy for
// readinessTimeout, or if the newest policy does not name this signer's key.
func (e *examiner) checkLedgerReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readinessTimeout)
	defer cancel()
	if e.logCopy.Ready(ctx) != nil {
		return errors.New("the signer has halted")
	}
	_, newest, err := e.logCopy.Verified(ctx) // waits while the ledger catches up
	if err != nil {
		return errors.New("the signer has not read the whole log")
	}
	if problems := health.OfOwnKey("signer", e.key, newest.SignerKey); len(problems) > 0 {
		return errors.New(problems[0].Text)
	}
	return nil
}

// checkDeviceWorks calls probe, and returns an error if the device does not work. The probe
// can time out in the queue behind many signatures, so its error is ignored if the count
// returned by signatures increased in the meantime.
func checkDeviceWorks(probe func() error, signatures func() uint64) error {
	before := signatures()
	err := probe()
	if err == nil || errors.Is(err, key.ErrNoCount) || signatures() > before {
		return nil
	}
	return errors.New(deviceFault(err))
}
