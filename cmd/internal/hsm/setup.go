package hsm

import (
	"context"
	"errors"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// SetupOptions say how [Device.Setup] differs from the usual.
type SetupOptions struct {
	// UsersOnly leaves out the keys. It asks for a missing passphrase of the signer instead of generating it.
	UsersOnly bool
	// NewDevice accepts a device that is not the expected one.
	NewDevice bool
	// Restored accepts it too, and gives it the signer's passphrase. No key is generated.
	Restored bool
	// RemoveUsers are deleted. One that the settings need is created anew.
	RemoveUsers []string
	// RetireKeys stay in the device, but the operator can no longer use them. The settings must not name them.
	RetireKeys []string
}

// Plan returns what [Device.Setup] would do, and the differences that it would leave. It changes nothing.
func (d *Device) Plan(ctx context.Context, o SetupOptions) ([]Difference, error) {
	s := &survey{Device: d, SetupOptions: o, asAdmin: true}
	err := s.run(ctx)
	return s.found, err
}

// Setup makes the device match the settings, and ends with [Device.Finish]. It never deletes a key,
// and never generates one in place of a key that was lost. It does everything that it can, and then
// returns the differences that are left as an error.
func (d *Device) Setup(ctx context.Context, o SetupOptions) error {
	left, err := d.apply(ctx, o)
	if err != nil {
		return err
	}
	return errors.Join(d.Finish(ctx), Unfixed(left))
}

// Prepare is [Device.Setup] for a caller that adds the keys itself, and then calls [Device.Finish].
// If another address or TLS key has answered an earlier call, the device gets new passphrases.
func (d *Device) Prepare(ctx context.Context) error {
	if err := d.Lock(ctx); err != nil {
		return err
	}
	if err := d.renewIfExposed(ctx); err != nil {
		return err
	}
	left, err := d.apply(ctx, SetupOptions{UsersOnly: true})
	if err != nil {
		return err
	}
	return Unfixed(left)
}

// Unfixed returns the differences that only a person can fix as one error, or nil if there are none.
func Unfixed(list []Difference) error {
	var errs []error
	for _, difference := range list {
		if difference.Change == "" {
			errs = append(errs, failure.Advise(errors.New(difference.Problem), "%s", difference.Advice))
		}
	}
	return errors.Join(errs...)
}

// apply fixes what it can, and returns all differences that it found.
func (d *Device) apply(ctx context.Context, o SetupOptions) (found []Difference, err error) {
	if err := d.Lock(ctx); err != nil {
		return nil, err
	}
	err = retryThrottled(ctx, func() (err error) {
		if found, err = d.Plan(ctx, o); err != nil {
			return err
		}
		return d.applyFixes(ctx, found)
	})
	if err != nil {
		return nil, err
	}
	return found, d.recordDeviceID(ctx)
}

func (d *Device) applyFixes(ctx context.Context, list []Difference) error {
	for _, difference := range slices.DeleteFunc(slices.Clone(list), func(d Difference) bool { return d.fix == nil }) {
		err := d.markBackupDue()
		if err == nil {
			err = difference.fix(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// recordDeviceID records the device as the expected one.
func (d *Device) recordDeviceID(ctx context.Context) error {
	expected, err := d.Expected()
	if err != nil {
		return err
	}
	id, err := d.deviceID(ctx)
	if err != nil || id == expected {
		return err
	}
	return d.Expect(id)
}
