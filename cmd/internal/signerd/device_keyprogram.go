package signerd

import (
	"fmt"
	"log/slog"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/keyprogram"
)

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
