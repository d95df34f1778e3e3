package signerd

import (
	"log/slog"

	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/softkey"
)

type softkeyDevice settings.Softkey

func (s softkeyDevice) location() (setting, value string) { return "softkey.directory", s.Directory }

func (s softkeyDevice) open(*slog.Logger) (key.Device, error) {
	device, err := softkey.Open(softkey.Config{Directory: s.Directory, Insecure: s.Insecure})
	if err != nil {
		return nil, err
	}
	return device, nil
}
