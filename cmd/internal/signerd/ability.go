package signerd

import (
	"context"
	"errors"
	"time"

	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/signer/key"
)

// readinessTimeout is how long ledger and device may each keep the signer waiting before another
// signer is preferred.
const readinessTimeout = 5 * time.Second

// checkReady says why this signer cannot work, in a sentence for everybody. A certificate that it
// lacks concerns single requests, which it answers as unavailable.
func (e *examiner) checkReady(ctx context.Context) error {
	if err := e.checkLedgerReady(ctx); err != nil {
		return err
	}
	s := e.settings
	if current, err := e.file.read(); err == nil {
		s = current
	}
	ctx, cancel := context.WithTimeout(ctx, readinessTimeout)
	defer cancel()
	return checkDeviceWorks(func() error { return probeDevice(ctx, e.device, s.Certificates) }, e.service.Signatures)
}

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
	if unnamed := health.OfOwnKey("signer", e.key, newest.SignerKey); len(unnamed) > 0 {
		return errors.New(unnamed[0].Text)
	}
	return nil
}

// checkDeviceWorks asks the device. The question may wait in vain behind many signatures, so a device
// that has made one meanwhile works too.
func checkDeviceWorks(probe func() error, signatures func() uint64) error {
	before := signatures()
	err := probe()
	if err == nil || errors.Is(err, key.ErrNoCount) || signatures() > before {
		return nil
	}
	return errors.New(deviceFault(err))
}
