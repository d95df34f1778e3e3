package signerd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
)

// deviceSettings is the table of settings for one kind of device.
type deviceSettings interface {
	// location returns the name and the value of the setting that says where the device is. The
	// device is configured if the value is not empty.
	location() (setting, value string)
	open(log *slog.Logger) (key.Device, error)
}

// devices returns the settings of every kind of device.
func devices(s settings.Signer) []deviceSettings {
	return []deviceSettings{netHSMDevice(s.NetHSM), softkeyDevice(s.Softkey), gpgAgentDevice{s.GPGAgent, s.State}, pkcs11Device{s.PKCS11, s.State}}
}

// deviceLocation returns where the configured device is, "" if there is none.
func deviceLocation(s settings.Signer) string {
	for _, d := range devices(s) {
		if _, value := d.location(); value != "" {
			return value
		}
	}
	return ""
}

// deviceHasCount reports whether the configured kind of device can count its signatures.
func deviceHasCount(s settings.Signer) bool { return s.PKCS11.URI == "" }

// openDevice opens the one device that is configured.
func openDevice(s settings.Signer, log *slog.Logger) (key.Device, error) {
	var all, set []string
	var configured deviceSettings
	for _, d := range devices(s) {
		setting, value := d.location()
		all = append(all, setting)
		if value != "" {
			set = append(set, setting)
			configured = d
		}
	}
	switch len(set) {
	case 0:
		return nil, fmt.Errorf("no device is configured; set %s", strings.Join(all, " or "))
	case 1:
		return configured.open(log)
	default:
		return nil, fmt.Errorf("several devices are configured; set only one of %s", strings.Join(set, " and "))
	}
}

// askDevice asks the device for the count of a key, which makes no signature. Retired keys may have
// been deleted, so it tries each key until the device gives another answer than ErrMisconfigured.
func askDevice(ctx context.Context, device key.Device, list []settings.Certificate) (err error) {
	for _, c := range list {
		_, err = device.Signatures(ctx, c.Key)
		if !errors.Is(err, key.ErrMisconfigured) {
			break
		}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("timeout: the device is busy or unreachable: %w", err)
	}
	return err
}

// checkDevice returns a health check that fails if the device is faulty or unreachable.
func checkDevice(device key.Device, list []settings.Certificate) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := askDevice(ctx, device, list); !errors.Is(err, key.ErrNoCount) {
			return err
		}
		return nil
	}
}

// devicePause is the longest time between two attempts to open a key.
const devicePause = 3 * time.Second

// readCertificate reads a certificate that the signer can sign with, unless it has expired.
func readCertificate(file string, s settings.Signer) (*openpgp.Certificate, error) {
	c, err := signingkey.Read(file)
	if err != nil {
		return nil, err
	}
	c, refusal, err := signingkey.State(s.State).Choose(c.With(readRevocations(s)))
	if err != nil {
		return nil, err
	}
	if refusal != "" {
		return nil, errors.New(refusal)
	}
	return c.Certificate(), c.CheckNotRevoked()
}
