package signer

import (
	"context"
	"crypto"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// maxParallel bounds the signatures of one warrant that are asked for at a
// time. The device has its own, lower limit; this keeps its queue full.
const maxParallel = 8

// order is one signature that the device is to make.
type order struct {
	name        string // of what is signed, for errors
	certificate string // its fingerprint
	kind        attest.SignatureKind
	// promise has the signed bytes and the decision that the signature names. That may be an earlier
	// one than the warrant's.
	promise promise.Promise
	created attest.Time // of that decision, and so of the signature
	// logged says that the log reports it already, as after a request that this signer got too late.
	logged bool
	// sign makes the signature with the certificate's key. It gives the same bytes each time.
	sign func(crypto.Signer) ([]byte, error)
}

// subject names the signature: what it says follows from certificate and decision.
func (o order) subject() string {
	return o.certificate + string(o.promise.SHA512[:]) + string(o.promise.Decision.Statement[:]) + string(o.kind)
}

// deviceError says that signatures were permitted, but not made.
type deviceError struct{ error }

func (e deviceError) Unwrap() error { return e.error }

// execute is the only way to the device. It checks a warrant against the newest log, stores the
// promises, and returns a signature for each order.
func (s *Signer) execute(ctx context.Context, w *warrant) ([][]byte, error) {
	stands := func(v ledger.View) error { return s.stands(v, w) }
	err := s.judge(ctx, nil, func(v ledger.View) error {
		s.replaceLost(v, w.orders)
		return stands(v)
	})
	if err != nil {
		return nil, err
	}
	if err := s.promise(w); err != nil {
		return nil, err
	}
	signatures, err := s.askAll(ctx, w.orders)
	if err != nil {
		s.metrics.failed.Inc()
		return nil, deviceError{err}
	}
	// A device that hangs, is retried or waits for a touch can answer after an admin has said stop.
	if err := s.judge(ctx, nil, stands); err != nil {
		if !errors.Is(err, errNoLog) { // else they are kept for the next try
			s.discard(w.orders)
		}
		return nil, err
	}
	return signatures, nil
}

// promise makes durable which decisions the signatures will name. The device is
// asked only afterwards: whatever happens then, no other signature is made.
func (s *Signer) promise(w *warrant) error {
	promises := map[string][]promise.Promise{}
	for _, o := range w.orders {
		promises[o.certificate] = append(promises[o.certificate], o.promise)
	}
	for certificate, all := range promises {
		switch err := s.promises.Give(certificate, all); {
		case errors.Is(err, promise.ErrOther):
			return fmt.Errorf("%w: %w", w.promisedOther, err)
		case err != nil:
			return refusal(bus.KindUnavailable, "%w", err)
		}
	}
	return nil
}

func (s *Signer) askAll(ctx context.Context, orders []order) ([][]byte, error) {
	signatures := make([][]byte, len(orders))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxParallel)
	for i, o := range orders {
		group.Go(func() error {
			err := s.guard(ctx, func() (err error) {
				signatures[i], err = s.made.signature(ctx, o.subject(), func() ([]byte, error) { return s.ask(ctx, o) })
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

// ask has the device make one signature, and counts it.
func (s *Signer) ask(ctx context.Context, o order) ([]byte, error) {
	certificate, err := s.signatory(o.certificate)
	if err != nil {
		return nil, err
	}
	s.metrics.asked.Inc()
	signature, err := o.sign(certificate.deviceKey(ctx))
	if err != nil {
		return nil, err
	}
	s.signatures.Add(1)
	s.metrics.signatures.Inc()
	if o.logged || s.promises.Earlier(o.certificate, o.promise.SHA512) {
		s.metrics.repeated.Inc()
	}
	return signature, nil
}

// discard forgets signatures that were stopped while the device made them. The device has counted
// them and the log never will, so monitors are told.
func (s *Signer) discard(orders []order) {
	for _, o := range orders {
		if s.made.forget(o.subject()) {
			s.metrics.repeated.Inc()
		}
	}
}
