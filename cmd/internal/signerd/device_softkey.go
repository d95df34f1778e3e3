package signerd

import (
	"log/slog"

	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/softkey"
)

// openSoftkey returns a signing device that keeps its keys in plain files. It is meant for
// development.
func openSoftkey(s settings.Signer, _ *slog.Logger) (key.Device, error) {
	device, err := softkey.Open(softkey.Config{Directory: s.Softkey.Directory, Insecure: s.Softkey.Insecure})
	if err != nil {
		return nil, err
	}
	return device, nil
}
