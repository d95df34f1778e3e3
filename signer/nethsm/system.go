package nethsm

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/reprosign/reprosign/signer/key"
)

// SystemInfo identifies a device and its versions.
type SystemInfo struct {
	DeviceID        string `json:"deviceId"`        // survives a factory reset, and is not restored from a backup
	SoftwareVersion string `json:"softwareVersion"` // of the running firmware, such as "4.0"
	HardwareVersion string `json:"hardwareVersion"` // "N/A" without hardware
}

// SystemInfo returns the id and versions of an operational device. It requires an
// administrator without a namespace.
func (a *Admin) SystemInfo(ctx context.Context) (SystemInfo, error) {
	info, err := getJSON[SystemInfo](ctx, a, "get_system_info", "system/info")
	if err != nil {
		return SystemInfo{}, fmt.Errorf("reading the device's id and version: %w", err)
	}
	return *info, nil
}

// Clock returns the device's time, in whole seconds. It needs no credentials, and works in every state.
func (a *Admin) Clock(ctx context.Context) (time.Time, error) {
	got, err := a.client.do(ctx, stateRequest)
	if err != nil {
		return time.Time{}, fmt.Errorf("reading the device's clock: %w", err)
	}
	now, err := http.ParseTime(got.header.Get("Date"))
	if err != nil {
		return time.Time{}, fmt.Errorf("reading the device's clock: %w: its answer has no valid date", key.ErrUnavailable)
	}
	return now, nil
}

// SetClock sets the device's time. It requires an administrator without a namespace.
func (a *Admin) SetClock(ctx context.Context, now time.Time) error {
	return a.send(ctx, request{name: "set_time", method: http.MethodPut, path: "config/time"}, struct {
		Time string `json:"time"`
	}{now.UTC().Format(time.RFC3339)})
}

// boot is the device's setting for unattended boot.
type boot struct {
	Status string `json:"status"` // "on" or "off"
}

// UnattendedBoot reports whether the device is set to unlock itself when it starts. After a
// restore from another device the setting has no effect until it is set again. It requires
// an administrator without a namespace.
func (a *Admin) UnattendedBoot(ctx context.Context) (bool, error) {
	setting, err := getJSON[boot](ctx, a, "get_unattended_boot", "config/unattended-boot")
	if err != nil {
		return false, fmt.Errorf("reading how the device starts: %w", err)
	}
	return setting.Status == "on", nil
}

// SetUnattendedBoot sets whether the device unlocks itself when it starts. It requires an
// administrator without a namespace.
func (a *Admin) SetUnattendedBoot(ctx context.Context, on bool) error {
	setting := boot{"off"}
	if on {
		setting.Status = "on"
	}
	return a.send(ctx, request{name: "set_unattended_boot", method: http.MethodPut, path: "config/unattended-boot"}, setting)
}

// SetUnlockPassphrase replaces the unlock passphrase. Earlier backups still need the
// earlier passphrase. It returns [ErrWrongPassphrase] if current is wrong. It requires an
// administrator without a namespace.
func (a *Admin) SetUnlockPassphrase(ctx context.Context, current, next string) error {
	return a.replacePassphrase(ctx, "unlock", current, next)
}

// SetBackupPassphrase is like [Admin.SetUnlockPassphrase], for the passphrase that encrypts backups. If the device has
// none yet, current is "".
func (a *Admin) SetBackupPassphrase(ctx context.Context, current, next string) error {
	return a.replacePassphrase(ctx, "backup", current, next)
}

func (a *Admin) replacePassphrase(ctx context.Context, which, current, next string) error {
	if err := checkPassphrase(next); err != nil {
		return fmt.Errorf("setting the %s passphrase: %w", which, err)
	}
	return a.send(ctx, request{
		name: "set_" + which + "_passphrase", method: http.MethodPut, path: "config/" + which + "-passphrase",
		secret: true, explain: wrongPassphrase(which),
	}, struct {
		Next    string `json:"newPassphrase"`
		Current string `json:"currentPassphrase"`
	}{next, current})
}

// wrongPassphrase returns an explain function that maps status 403 with a body to
// [ErrWrongPassphrase]. Without a body, 403 means that the user lacks the role. which names
// the passphrase in the error.
func wrongPassphrase(which string) func(*response) error {
	return func(resp *response) error {
		if resp.status != http.StatusForbidden || len(resp.body) == 0 {
			return nil
		}
		return fmt.Errorf("%w: %w: the device has another %s passphrase", key.ErrMisconfigured, ErrWrongPassphrase, which)
	}
}
