package signerd

import (
	"log/slog"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/gpgagent"
	"github.com/reprosign/reprosign/signer/key"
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
