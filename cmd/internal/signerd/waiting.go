package signerd

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/key"
)

// isTemporary reports whether the device error err may clear without a restart, by itself
// or after an operator has attended to the device.
func isTemporary(err error) bool {
	return errors.Is(err, key.ErrUnavailable) || errors.Is(err, key.ErrLocked) || errors.Is(err, key.ErrThrottled) ||
		errors.Is(err, key.ErrUnauthorized) || errors.Is(err, context.DeadlineExceeded)
}

// awaitDevice waits while the device is unreachable, is not operational or refuses the credentials. It
// tests the device by opening a key, which need not exist. It calls onWait with each new reason, and
// returns an error only if ctx ends.
func awaitDevice(ctx context.Context, device key.Device, keyID string, log *slog.Logger, onWait func(reason error)) error {
	lastLogged := ""
	pauses := retry.Pauses{First: maxDeviceBackoff, Longest: maxDeviceBackoff}
	for {
		_, err := device.Open(ctx, keyID)
		if !isTemporary(err) {
			return ctx.Err()
		}
		if reason := err.Error(); reason != lastLogged {
			log.WarnContext(ctx, "waiting for the device", slog.Any("reason", err))
			onWait(err)
			lastLogged = reason
		}
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
}

// waitingSigner wraps a signer that may have started without its device. Such a signer has
// loaded no certificate yet, and would refuse requests for that reason. waitingSigner
// returns the device's fault instead. It still lets the signer decide about releases, so
// that they do not miss their deadlines.
type waitingSigner struct {
	bus.Signer

	// refusal is the error that requests get while the signer waits for its device, and nil
	// otherwise.
	refusal atomic.Pointer[bus.Error]
}

func (w *waitingSigner) startWaiting(reason error) {
	w.refusal.Store(bus.Errorf(bus.KindUnavailable, "%s", deviceFault(reason)))
}

func (w *waitingSigner) stopWaiting() { w.refusal.Store(nil) }

func (w *waitingSigner) unlessWaiting(answer func() bus.SignReply) bus.SignReply {
	if refusal := w.refusal.Load(); refusal != nil {
		return bus.SignReply{Error: refusal}
	}
	return answer()
}

// Sign implements [bus.Signer].
func (w *waitingSigner) Sign(ctx context.Context, q bus.SignRequest) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.Sign(ctx, q) })
}

// CheckIndex implements [bus.Signer].
func (w *waitingSigner) CheckIndex(ctx context.Context, request *attest.Envelope) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.CheckIndex(ctx, request) })
}

// DecideIndex implements [bus.Signer].
func (w *waitingSigner) DecideIndex(ctx context.Context, request *attest.Envelope) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.DecideIndex(ctx, request) })
}

// SignIndex implements [bus.Signer].
func (w *waitingSigner) SignIndex(ctx context.Context, request *attest.Envelope, decision attest.Digest) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.SignIndex(ctx, request, decision) })
}

// DecideApproved implements [bus.Signer].
func (w *waitingSigner) DecideApproved(ctx context.Context, approval *attest.Envelope, state attest.State) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.DecideApproved(ctx, approval, state) })
}

// SignApproved implements [bus.Signer].
func (w *waitingSigner) SignApproved(ctx context.Context, decision *attest.Envelope, state attest.State) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.SignApproved(ctx, decision, state) })
}
