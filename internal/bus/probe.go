package bus

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
)

// Probe reports whether a NATS server answers at one address. It needs no key. It fails if
// something answers that no party could use, such as a server whose certificate the authorities in
// ca (PEM) have not issued.
func Probe(address string, ca []byte) (answers bool, err error) {
	options := []nats.Option{nats.Timeout(connectTimeout), nats.NoReconnect()}
	if len(ca) > 0 {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(ca)
		options = append(options, nats.Secure(&tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}))
	}
	nc, err := nats.Connect(address, options...)
	switch {
	case err == nil:
		nc.Close()
		return true, nil
	case errors.Is(err, nats.ErrAuthorization):
		return true, nil
	case isUnreachable(err):
		return false, nil
	}
	return true, fmt.Errorf("connecting to NATS at %s: %w", address, err)
}
