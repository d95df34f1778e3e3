package hsmadmin

import (
	"context"
	"errors"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// SetupOptions configures [Device.Setup], which makes the signer's NetHSM match its
// settings, and [Device.Plan].
type SetupOptions struct {
	// UsersOnly skips the keys. If the signer's passphrase is not in a file, the user is
	// prompted for it, and none is generated.
	UsersOnly bool
	// NewDevice accepts a device whose ID differs from the one that an earlier setup
	// recorded.
	NewDevice bool
	// Restored is for a device that was just restored from a backup. It implies NewDevice,
	// sets the signer's passphrase on the device if the device rejects it, and generates no
	// key.
	Restored bool
	// RemoveUsers lists the users to delete. If it lists the signer's user or the backup
	// user, that user is created again. Naming an administrator that reprosign needs, or a
	// user of another namespace, is an error.
	RemoveUsers []string
	// RetireKeys lists keys that stay in the device, but that the signer's user may no
	// longer use. The settings must not name them.
	RetireKeys []string
}

// Plan returns the differences between the device and the settings: those that
// [Device.Setup] would fix, and those that it would leave. It changes nothing.
func (d *Device) Plan(ctx context.Context, o SetupOptions) ([]Difference, error) {
	s := &survey{Device: d, SetupOptions: o, asAdmin: true}
	err := s.run(ctx)
	return s.found, err
}

// Setup makes the device match the settings, and then calls [Device.Finish]. It stops at
// the first fix that fails, and returns the differences that need manual action as an
// error. It never deletes a key, and does not generate a missing key if a certificate or a
// revocation certificate on disk shows that the key once existed.
func (d *Device) Setup(ctx context.Context, o SetupOptions) error {
	differences, err := d.apply(ctx, o)
	if err != nil {
		return err
	}
	return errors.Join(d.Finish(ctx), Unfixed(differences))
}

// Prepare is like [Device.Setup], but leaves it to the caller to add the keys and then call
// [Device.Finish]. If an earlier call reached a different address or TLS key, Prepare
// replaces the generated passphrases, because that server may have seen them.
func (d *Device) Prepare(ctx context.Context) error {
	if err := d.Lock(ctx); err != nil {
		return err
	}
	if err := d.renewIfExposed(ctx); err != nil {
		return err
	}
	differences, err := d.apply(ctx, SetupOptions{UsersOnly: true})
	if err != nil {
		return err
	}
	return Unfixed(differences)
}

// Unfixed joins the differences in list that need manual action into one error. It returns
// nil if there are none.
func Unfixed(list []Difference) error {
	var errs []error
	for _, difference := range list {
		if difference.Change == "" {
			errs = append(errs, failure.Advise(errors.New(difference.Problem), "%s", difference.Advice))
		}
	}
	return errors.Join(errs...)
}

// apply calls [Device.Lock], fixes the differences that it can, and records the device's
// ID. It returns the differences that it found, including the fixed ones.
func (d *Device) apply(ctx context.Context, o SetupOptions) (found []Difference, err error) {
	if err := d.Lock(ctx); err != nil {
		return nil, err
	}
	// A retry makes a new plan, because some fixes of the previous plan may have been applied.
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

// applyFixes runs the fixes in list in order, and stops at the first error. It marks a
// backup as due before each fix.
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

// recordDeviceID stores the device's ID as the expected ID.
func (d *Device) recordDeviceID(ctx context.Context) error {
	expected, err := d.ExpectedID()
	if err != nil {
		return err
	}
	id, err := d.deviceID(ctx)
	if err != nil || id == expected {
		return err
	}
	return d.SetExpectedID(id)
}
