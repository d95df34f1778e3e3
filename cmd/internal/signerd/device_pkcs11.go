package signerd

import (
	"fmt"
	"log/slog"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/pkcs11"
)

// pkcs11Device is a token, with the directory in which the signer records a refused PIN.
type pkcs11Device struct {
	settings.PKCS11
	state string
}

func (d pkcs11Device) location() (setting, value string) {
	if _, err := pkcs11.ParseURI(d.URI); err != nil && d.URI != "" {
		return "pkcs11.uri", "pkcs11.uri" // the value is printed, and a refused one may hold a PIN
	}
	return "pkcs11.uri", d.URI
}

func (d pkcs11Device) open(log *slog.Logger) (key.Device, error) {
	uri, err := pkcs11.ParseURI(d.URI)
	if err != nil {
		return nil, fmt.Errorf("setting pkcs11.uri: %w", err)
	}
	device, err := pkcs11.Open(pkcs11.Config{
		URI: uri, State: d.state, Logger: log,
		PIN: func() ([]byte, error) { return config.ReadOptionalSecret(d.PIN) },
	})
	if err != nil {
		return nil, err
	}
	return device, nil
}
