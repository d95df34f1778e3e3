package signerd

import (
	"fmt"
	"log/slog"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/gpgagent"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/keyprogram"
	"github.com/reprosign/reprosign/signer/pkcs11"
	"github.com/reprosign/reprosign/signer/softkey"
)

// Serve finds a device's metrics by a type assertion to this interface.
var _ daemon.Measured = (*gpgagent.Device)(nil)

// openGPGAgent returns the signing device that gpg-agent provides, such as an OpenPGP card.
func openGPGAgent(s settings.Signer, log *slog.Logger) (key.Device, error) {
	return gpgagent.Open(gpgagent.Config{
		Socket: s.GPGAgent.Socket, State: s.State,
		PIN:     func() ([]byte, error) { return config.ReadOptionalSecret(s.GPGAgent.PIN) },
		Waiting: func(reason string) { log.Warn("waiting for a signature", slog.String("reason", reason)) },
	}), nil
}

// isPrintableURI reports whether uri is safe to print. A URI that the driver rejects is
// not, because it may contain a PIN.
func isPrintableURI(uri string) bool {
	_, err := pkcs11.ParseURI(uri)
	return err == nil
}

func openPKCS11(s settings.Signer, log *slog.Logger) (key.Device, error) {
	uri, err := pkcs11.ParseURI(s.PKCS11.URI)
	if err != nil {
		return nil, fmt.Errorf("setting pkcs11.uri: %w", err)
	}
	device, err := pkcs11.Open(pkcs11.Config{
		URI: uri, State: s.State, Logger: log,
		PIN: func() ([]byte, error) { return config.ReadOptionalSecret(s.PKCS11.PIN) },
	})
	if err != nil {
		return nil, err
	}
	return device, nil
}

// openKeyProgram returns a signing device that reaches a key service, such as Vault, by
// running the configured program. The file with the program's secret is read for each run.
func openKeyProgram(s settings.Signer, _ *slog.Logger) (key.Device, error) {
	readSecret := func() ([]byte, error) {
		secret, err := config.ReadOptionalKey(s.KeyProgram.Secret)
		if err != nil {
			return nil, fmt.Errorf("%w: %w: %w", key.ErrUnavailable, errPassphraseFile, err)
		}
		return secret, nil
	}
	device, err := keyprogram.Open(s.KeyProgram.Command, readSecret)
	if err != nil {
		return nil, fmt.Errorf("setting key_program.command: %w", err)
	}
	return device, nil
}

// openSoftkey returns a signing device that keeps its keys in plain files. It is meant for
// development.
func openSoftkey(s settings.Signer, _ *slog.Logger) (key.Device, error) {
	device, err := softkey.Open(softkey.Config{Directory: s.Softkey.Directory, Insecure: s.Softkey.Insecure})
	if err != nil {
		return nil, err
	}
	return device, nil
}
