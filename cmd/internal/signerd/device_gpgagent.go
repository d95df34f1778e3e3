package signerd

import (
	"log/slog"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/program"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/gpgagent"
	"github.com/reprosign/reprosign/signer/key"
)

var _ program.Measured = (*gpgagent.Device)(nil)

// gpgAgentDevice is an agent, with the directory in which the signer records a refused PIN.
type gpgAgentDevice struct {
	settings.GPGAgent
	state string
}

func (s gpgAgentDevice) location() (setting, value string) { return "gpg_agent.socket", s.Socket }

func (s gpgAgentDevice) open(log *slog.Logger) (key.Device, error) {
	return gpgagent.Open(gpgagent.Config{
		Socket: s.Socket, State: s.state,
		PIN:     func() ([]byte, error) { return config.ReadOptionalSecret(s.PIN) },
		Waiting: func(reason string) { log.Warn("waiting for a signature", slog.String("reason", reason)) },
	}), nil
}
