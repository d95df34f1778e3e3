package signerd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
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

// Serve finds a device's metrics by a type assertion to this interface.
var _ daemon.Measured = (*nethsm.Device)(nil)

// netHSMDevice adds methods to the settings of a NetHSM, a signing device on the network.
type netHSMDevice settings.NetHSM

func openNetHSM(s settings.Signer, log *slog.Logger) (key.Device, error) {
	c, err := netHSMDevice(s.NetHSM).config(log)
	if err != nil {
		return nil, err
	}
	device, err := nethsm.Open(c)
	if err != nil {
		return nil, err
	}
	return device, nil
}

func (s netHSMDevice) config(log *slog.Logger) (nethsm.Config, error) {
	trust, err := nethsm.ParseTrust(s.Trust)
	if err != nil {
		return nethsm.Config{}, fmt.Errorf("setting nethsm.trust: %w", err)
	}
	return nethsm.Config{URL: s.URL, Trust: trust, User: s.User, Passphrase: s.readPassphrase, Workers: s.Workers, Logger: log}, nil
}

// errPassphraseFile marks a failure to read the passphrase file, to distinguish it from a
// fault of the device.
var errPassphraseFile = errors.New("passphrase of the device's operator")

// readPassphrase reads the passphrase of the signer's NetHSM user from its file. It is
// called each time the passphrase is needed, so that the file can be replaced while the
// signer runs.
func (s netHSMDevice) readPassphrase() (string, error) {
	data, err := config.ReadPassphraseFile(s.Passphrase)
	if err != nil {
		return "", fmt.Errorf("%w: %w: %w", key.ErrMisconfigured, errPassphraseFile, err)
	}
	return parsePassphrase(data), nil
}

// parsePassphrase returns the passphrase in saved, the content of a file. The content can
// be ambiguous, for example if it ends in white space that may or may not belong to the
// passphrase. parsePassphrase then joins the first two readings with [nethsm.Changing], so
// that the client tries both.
func parsePassphrase(saved []byte) string {
	whole := string(input.WholeSecret(saved))
	// While the passphrase is being changed, the file already holds such a pair.
	if _, next := nethsm.SplitChanging(whole); next != "" {
		return whole
	}
	possible := input.NetHSMPassphrase(saved)
	if len(possible) == 1 {
		return possible[0]
	}
	return nethsm.Changing(possible[0], possible[1])
}
