package gpgagent

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprosign/reprosign/signer/key"
)

// Signatures implements [key.Device]. For the signing key of an OpenPGP card, it returns
// the signature counter of the card that is inserted now. For other keys, the error wraps
// [key.ErrNoCount]. It fails if the key cannot sign, as far as that can be detected without
// signing. It sends no PIN.
func (d *Device) Signatures(ctx context.Context, id string) (uint64, error) {
	keygrip := strings.ToUpper(id)
	var count uint64
	err := d.withKeySession(ctx, id, func(ctx context.Context, s *session) error {
		storage, err := s.locate(keygrip)
		if err != nil {
			return err
		}
		if err := d.checkUnlockable(ctx, storage, keygrip); err != nil {
			return err
		}
		if !storage.counts {
			return key.ErrNoCount
		}
		count, err = s.count(keygrip)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("key %q of gpg-agent: %w", id, err)
	}
	return count, nil
}

// checkUnlockable returns an error if the next signature is likely to fail for lack of a
// usable PIN or a touch.
func (d *Device) checkUnlockable(ctx context.Context, storage keyStorage, keygrip string) error {
	if !storage.locked {
		return nil
	}
	secret, _, err := d.readPIN(storage)
	if err != nil {
		return err
	}
	if err := d.guard.Check(ctx, secret); err != nil {
		return classifyGuardError(err)
	}
	if storage.tries == 1 && len(secret) > 0 {
		return errLastTry
	}
	return d.recentFailure(keygrip, len(secret) > 0)
}

// count reads the signature counter that every OpenPGP card has; scdaemon does not cache
// it. A failure is never [key.ErrNoCount], because monitors would then discard the count
// that they know.
func (s *session) count(keygrip string) (uint64, error) {
	r, err := s.command("SCD GETATTR SIG-COUNTER "+keygrip, nil)
	if err != nil {
		return 0, fmt.Errorf("reading the card's count of signatures: %w", err)
	}
	n, err := strconv.ParseUint(r.status["SIG-COUNTER"], 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%w: SIG-COUNTER without a number", errProtocol)
	}
	return n, nil
}

// newUnanswered returns the counter of signature requests that a card may have counted
// although no signature came back. It has the same name and labels as for a NetHSM, so that
// monitors recognize it.
func newUnanswered() prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{
		Name: "reprosign_hsm_requests_total", ConstLabels: prometheus.Labels{"device": "gpg-agent", "request": "sign", "status": "none"},
		Help: "Requests for a signature that an OpenPGP card may have counted, though the signer got none.",
	})
}

// Collectors returns the device's metrics.
func (d *Device) Collectors() []prometheus.Collector { return []prometheus.Collector{d.unanswered} }

// mayHaveSigned reports whether a card may have signed although the request failed with
// err, for example because a person touched it after this program had stopped waiting. A
// request that failed for lack of the PIN or a touch is excluded: monitors would accept it
// as the explanation of a secret signature.
func mayHaveSigned(err error) bool {
	return err != nil && !errors.Is(err, errNoTouch) && !errors.Is(err, key.ErrLocked) && !errors.Is(err, key.ErrUnauthorized)
}
