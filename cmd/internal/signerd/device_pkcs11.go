package signerd

import (
	"fmt"
	"log/slog"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/pkcs11"
)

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
