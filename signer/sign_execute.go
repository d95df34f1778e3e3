package signer

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// maxParallel limits how many signatures the signer requests from the device at a time, in
// one call of [Signer.execute]. A hardware device has a lower limit of its own, so this
// number only keeps the device's queue full.
const maxParallel = 8

// deviceError marks an error from step 3 of [Signer.execute], after the checks had
// permitted the signatures.
type deviceError struct{ error }

func (e deviceError) Unwrap() error { return e.error }

// execute makes the signatures of w, and returns one for each order. A [warrant] is a
// verified request: the logged decision that permits signing, and an [order] that describes
// each signature. The signatures of releases, repository indexes and approvals are all made
// here.
//
// Before this function, [Signer.releaseWarrant], [Signer.indexWarrant] or
// [Signer.approvedWarrant] has found the decision in the signer's own copy of the log. It
// has also checked the votes or the approval again; the packages of an index are checked
// again in step 1. After this function, the caller signs a statement about the signatures,
// which the coordinator puts into the log.
//
// IMPORTANT: a signature cannot be taken back. Package managers accept it without looking
// at the log, and the coordinator that receives it may be an attacker. The steps must
// therefore stay in this order, and no error may be returned together with a signature.
func (s *Signer) execute(ctx context.Context, w *warrant) ([][]byte, error) {
	// Step 1: Check the warrant against the newest published log.
	//
	// Making the warrant can take many seconds, and an admin may have withdrawn the release or declared a
	// key stolen in that time. If the signer cannot read the log, it signs nothing.
	err := s.checkAgainstLog(ctx, nil, func(v ledger.View) error {
		// A restore from a backup may have lost the decision that an earlier promise names.
		// Let the orders replace such promises in step 2.
		s.replaceLostPromises(v, w.orders)
		return s.checkWarrant(v, w)
	})
	if err != nil {
		return nil, err
	}

	// Step 2: Store a promise for each order: a record on disk of the decision that the
	// signature will name.
	//
	// The coordinator can hide a signature from the log, and the signer can crash right
	// after step 3. Without the promise, a later decision about the same bytes would then
	// get a second, different signature. With it, a repeated request gets the same
	// signature, byte for byte.
	if err := s.storePromises(w); err != nil {
		return nil, err
	}

	// Step 3: Sign with the device.
	//
	// From here on the signatures exist, and the device has counted them. Monitors compare
	// that count with the log to detect secret signatures, so a repeated request is served
	// from the cache of recent signatures where possible.
	signatures, err := s.signAll(ctx, w.orders)
	if err != nil {
		s.metrics.failed.Inc()
		return nil, deviceError{err}
	}

	// Step 4: Check the warrant again, against the log as it is now.
	//
	// A device can hang, or wait for a person's touch, for minutes. A withdrawal that an
	// admin published in that time must still take effect, so the signatures leave this
	// process only if the check passes.
	err = s.checkAgainstLog(ctx, nil, func(v ledger.View) error { return s.checkWarrant(v, w) })
	if errors.Is(err, errNoLog) {
		// Nothing is known to forbid the signatures. They stay in the cache for the coordinator's retry.
		return nil, err
	}
	if err != nil {
		s.discardSignatures(w.orders)
		return nil, err
	}
	return signatures, nil
}

// storePromises writes the promises of all orders to disk. If some bytes are already
// promised to another decision, the error wraps w.promisedOther.
func (s *Signer) storePromises(w *warrant) error {
	byCertificate := map[string][]promise.Promise{}
	for _, o := range w.orders {
		byCertificate[o.certificate] = append(byCertificate[o.certificate], o.promise)
	}
	for certificate, promises := range byCertificate {
		err := s.promises.Give(certificate, promises)
		if errors.Is(err, promise.ErrOther) {
			return fmt.Errorf("%w: %w", w.promisedOther, err)
		}
		if err != nil {
			return refusal(bus.KindUnavailable, "%w", err)
		}
	}
	return nil
}

// signAll returns a signature for each order, from the cache or from the device.
func (s *Signer) signAll(ctx context.Context, orders []order) ([][]byte, error) {
	signatures := make([][]byte, len(orders))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxParallel)
	for i, o := range orders {
		group.Go(func() error {
			sign := func() ([]byte, error) { return s.signAndCount(ctx, o) }
			err := s.recoverPanic(ctx, func() (err error) {
				signatures[i], err = s.cache.signature(ctx, o.cacheKey(), sign)
				return err
			})
			if err != nil {
				return fmt.Errorf("signing %s: %w", o.name, err)
			}
			return nil
		})
	}
	return signatures, group.Wait()
}

// signAndCount makes one signature with the device, and updates the counters that monitors
// compare with the device's own count.
func (s *Signer) signAndCount(ctx context.Context, o order) ([]byte, error) {
	certificate, err := s.signatory(o.certificate)
	if err != nil {
		return nil, err
	}
	s.metrics.asked.Inc()
	signature, err := signWithKey(ctx, certificate, o)
	if err != nil {
		return nil, err
	}
	s.signatures.Add(1)
	s.metrics.signatures.Inc()
	// If the log reports the signature already, or an earlier process promised it, the
	// device may have counted it twice.
	if o.logged || s.promises.Earlier(o.certificate, o.promise.SHA512) {
		s.metrics.repeated.Inc()
	}
	return signature, nil
}

// discardSignatures removes the signatures of orders from the cache, after step 4 of
// [Signer.execute] has read the log and refused them. The device has counted them although
// they are not handed out, so it adds them to the metric that explains such differences to
// monitors.
func (s *Signer) discardSignatures(orders []order) {
	for _, o := range orders {
		if s.cache.remove(o.cacheKey()) {
			s.metrics.repeated.Inc()
		}
	}
}
