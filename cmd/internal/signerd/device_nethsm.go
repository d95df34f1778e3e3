package signerd

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/nethsm"
)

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
