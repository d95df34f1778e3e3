package signerd

import (
	"context"
	"errors"
	"time"

	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/signer/key"
)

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
