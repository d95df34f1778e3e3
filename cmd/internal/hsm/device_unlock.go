package hsm

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// The states of a device that commands can deal with.
const (
	operational   = "Operational"
	locked        = "Locked"
	unprovisioned = "Unprovisioned"
)

// lostAdvice is for a device that does not have the signer's keys.
const lostAdvice = "check nethsm.url; if the HSM was lost or reset, reprosign hsm restore puts its backup on a new device"

func (d *Device) state(ctx context.Context) (string, error) {
	state, err := d.public.State(ctx)
	if errors.Is(err, key.ErrUnavailable) && strings.HasPrefix(d.Settings.NetHSM.URL, "http://") {
		err = failure.Advise(err, "a software HSM runs only while its installation does")
	}
	return state, err
}

// stateError says why a device that is not operational cannot be used.
func (d *Device) stateError(state string) error {
	err := fmt.Errorf("%w: the HSM at %s is in the state %.40q", key.ErrLocked, d.Settings.NetHSM.URL, state)
	switch state {
	case locked:
		return failure.Advise(err, "unlock it with reprosign hsm unlock, then run this again")
	case unprovisioned:
		return failure.Advise(err, "reprosign hsm setup prepares a first device; otherwise "+lostAdvice)
	default:
		return failure.Advise(err, "it cannot reach its store; unlocking does not help, and it resumes when that is fixed")
	}
}

// Unlock makes a locked device operational. It asks for nothing if the device is operational.
func (d *Device) Unlock(ctx context.Context) error {
	state, err := d.state(ctx)
	if err != nil || state == operational {
		return err
	}
	if state != locked {
		return d.stateError(state)
	}
	list, err := d.Passphrases(ctx, Unlock)
	if err != nil {
		return err
	}
	_, err = tryEach(ctx, list, nethsm.ErrWrongPassphrase, func(passphrase string) error { return d.public.Unlock(ctx, passphrase) })
	if errors.Is(err, nethsm.ErrWrongPassphrase) {
		return failure.Advise(err, "check that nethsm.url names the right device, and that a sealed file is not from before a rotation; "+
			"or name the unlock passphrase with --hsm-unlock-passphrase")
	}
	if err == nil {
		d.access.Step("unlocked the HSM")
	}
	return err
}
