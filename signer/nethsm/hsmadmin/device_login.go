package hsmadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// ErrNoBackupUser indicates that this machine has no passphrase file for the NetHSM user
// who makes backups.
var ErrNoBackupUser = errors.New("the HSM has no user for backups yet")

func (d *Device) config(user, passphrase string) nethsm.Config {
	return nethsm.Config{URL: d.Settings.NetHSM.URL, Trust: d.trust, User: user, Passphrase: fixedPassphrase(passphrase)}
}

func fixedPassphrase(passphrase string) func() (string, error) {
	return func() (string, error) { return passphrase, nil }
}

// client returns a new client, which [Device.Close] closes.
func (d *Device) client(user, passphrase string) (*nethsm.Admin, error) {
	c, err := nethsm.OpenAdmin(d.config(user, passphrase))
	if err == nil {
		d.clients = append(d.clients, c)
	}
	return c, err
}

// BackupUser returns a client for the user who makes backups, or [ErrNoBackupUser].
func (d *Device) BackupUser() (*nethsm.Admin, error) {
	file := d.place.HSMBackupUser()
	if !exists(file) {
		return nil, failure.Advise(ErrNoBackupUser, "reprosign hsm setup creates it")
	}
	passphrase, err := config.ReadPassphraseFile(file)
	if err != nil {
		return nil, err
	}
	return d.client(d.Wanted.BackupUser, string(input.Passphrase(passphrase)))
}

// Admin returns a client that has logged in as the device's administrator.
func (d *Device) Admin(ctx context.Context) (*nethsm.Admin, error) {
	return d.logIn(ctx, administrator, Admin)
}

// NamespaceAdmin returns a client that is logged in as the administrator of the signer's
// namespace, the part of the NetHSM that holds its user and keys. If there is no namespace,
// it logs in as the device's administrator.
func (d *Device) NamespaceAdmin(ctx context.Context) (*nethsm.Admin, error) {
	if d.Wanted.Namespace == "" {
		return d.Admin(ctx)
	}
	return d.logIn(ctx, d.Wanted.NamespaceAdmin, NamespaceAdmin)
}

// logIn returns a client that is logged in as user, who is an administrator. kind selects
// which passphrases to try, and logIn caches the one that works. It also tries older
// passphrases, because the device can have one after an interrupted change of passphrases,
// or after a restore from an old backup.
func (d *Device) logIn(ctx context.Context, user string, kind Kind) (*nethsm.Admin, error) {
	if passphrase, known := d.accepted[user]; known {
		return d.client(user, passphrase)
	}
	list, err := d.Passphrases(ctx, kind)
	if err != nil {
		return nil, err
	}
	list = slices.Concat(list, d.exposure.Former[kind])
	var c *nethsm.Admin
	accepted, err := tryEach(ctx, list, key.ErrUnauthorized, func(passphrase string) (err error) {
		c, err = d.client(user, passphrase)
		if err == nil {
			// This request only tests the login.
			_, err = c.ListUsers(ctx)
		}
		return err
	})
	if errors.Is(err, key.ErrUnauthorized) && d.isSealed() {
		err = failure.Advise(err, "if %s is from before a rotation, replace it by a holder's newest copy", d.place.HSMSecrets())
	}
	if err != nil {
		return nil, fmt.Errorf("logging in to the HSM as %s: %w", user, err)
	}
	d.accepted[user] = accepted
	return c, nil
}

// tryEach calls try with each passphrase in list until the result does not match errWrong.
// It returns the last passphrase that it tried, and that call's error.
func tryEach(ctx context.Context, list []string, errWrong error, try func(passphrase string) error) (passphrase string, err error) {
	for _, passphrase = range list {
		err = retryThrottled(ctx, func() error { return try(passphrase) })
		if !errors.Is(err, errWrong) {
			break
		}
	}
	return passphrase, err
}

// retryThrottled calls try up to three times, a second apart, while the device throttles it
// after a failed login. Throttling lasts a second, unless another client keeps failing.
func retryThrottled(ctx context.Context, try func() error) error {
	const tries = 3
	for n := 1; ; n++ {
		if err := try(); n == tries || !errors.Is(err, key.ErrThrottled) {
			return err
		}
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// States that a NetHSM reports. A locked device needs its unlock passphrase, and an
// unprovisioned device is new or was reset.
const (
	operational   = "Operational"
	locked        = "Locked"
	unprovisioned = "Unprovisioned"
)

// lostAdvice is the advice for a device that does not have the signer's keys.
const lostAdvice = "check nethsm.url; if the HSM was lost or reset, `reprosign hsm restore` puts its backup on a new device"

func (d *Device) state(ctx context.Context) (string, error) {
	state, err := d.public.State(ctx)
	if errors.Is(err, key.ErrUnavailable) && strings.HasPrefix(d.Settings.NetHSM.URL, "http://") {
		err = failure.Advise(err, "a software HSM runs only while its installation does")
	}
	return state, err
}

// stateError returns an error that wraps [key.ErrLocked], with advice for a device in a
// state other than operational.
func (d *Device) stateError(state string) error {
	err := fmt.Errorf("%w: the HSM at %s is in the state %.40q", key.ErrLocked, d.Settings.NetHSM.URL, state)
	switch state {
	case locked:
		return failure.Advise(err, "unlock it with reprosign hsm unlock, then run this again")
	case unprovisioned:
		return failure.Advise(err, lostAdvice+"; `reprosign hsm setup` prepares a first device")
	default:
		return failure.Advise(err, "it cannot reach its store; unlocking does not help, and it resumes when that is fixed")
	}
}

// Unlock makes a locked device operational. If the device is already operational, it does
// nothing and prompts for no passphrase.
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
