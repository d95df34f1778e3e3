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

// maxParallel bounds the signatures of one warrant that are asked for at a
// time. The device has its own, lower limit; this keeps its queue full.
const maxParallel = 8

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
	signatures, err := s.signAll(ctx, w.orders)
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

func (s *Signer) signAll(ctx context.Context, orders []order) ([][]byte, error) {
	signatures := make([][]byte, len(orders))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxParallel)
	for i, o := range orders {
		group.Go(func() error {
			err := s.guard(ctx, func() (err error) {
				signatures[i], err = s.made.signature(ctx, o.subject(), func() ([]byte, error) { return s.signAndCount(ctx, o) })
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

// signAndCount has the device make one signature, and counts it.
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
