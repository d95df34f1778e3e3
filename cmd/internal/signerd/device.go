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

// drivers maps each kind in [settings.Devices] to the function that opens such a device.
var drivers = map[settings.DeviceKind]func(settings.Signer, *slog.Logger) (key.Device, error){
	settings.NetHSMKind:     openNetHSM,
	settings.SoftkeyKind:    openSoftkey,
	settings.GPGAgentKind:   openGPGAgent,
	settings.PKCS11Kind:     openPKCS11,
	settings.KeyProgramKind: openKeyProgram,
}

// configuredDevice returns the kind of the one device that the settings name.
func configuredDevice(s settings.Signer) (settings.Device, error) {
	configured := s.ConfiguredDevices()
	switch len(configured) {
	case 0:
		return settings.Device{}, fmt.Errorf("no device is configured; set %s", joinSettings(settings.Devices(), " or "))
	case 1:
		return configured[0], nil
	default:
		return settings.Device{}, fmt.Errorf("several devices are configured; set only one of %s", joinSettings(configured, " and "))
	}
}

func joinSettings(devices []settings.Device, separator string) string {
	var names []string
	for _, d := range devices {
		names = append(names, d.Setting)
	}
	return strings.Join(names, separator)
}

// deviceLocation returns where the configured device is, for messages. It returns "" if there is no device.
func deviceLocation(s settings.Signer) string {
	configured := s.ConfiguredDevices()
	if len(configured) == 0 {
		return ""
	}
	d := configured[0]
	if d.Kind == settings.PKCS11Kind && !isPrintableURI(s.PKCS11.URI) {
		return d.Setting
	}
	return d.Location(s)
}

// openDevice opens the one device that is configured.
func openDevice(s settings.Signer, log *slog.Logger) (key.Device, error) {
	d, err := configuredDevice(s)
	if err != nil {
		return nil, err
	}
	return drivers[d.Kind](s, log)
}

// probeDevice tests the device by reading the signature count of a key of certificates,
// which makes no signature. Retired keys may have been deleted, so it tries each key until
// the result is not ErrMisconfigured.
func probeDevice(ctx context.Context, device key.Device, certificates []settings.Certificate) (err error) {
	for _, c := range certificates {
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

// checkDevice returns a health check that fails if [probeDevice] does. A device that does
// not count signatures passes.
func checkDevice(device key.Device, certificates []settings.Certificate) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := probeDevice(ctx, device, certificates); !errors.Is(err, key.ErrNoCount) {
			return err
		}
		return nil
	}
}

// maxDeviceBackoff is the longest time between two attempts to open a key.
const maxDeviceBackoff = 3 * time.Second

// readCertificate reads the certificate in file, and applies the known revocations. It
// returns an error if the certificate is revoked, or if it may not replace the version that
// the signer has used before. It does not check expiry.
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
