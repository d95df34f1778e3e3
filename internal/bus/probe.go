package bus

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"

	"github.com/nats-io/nats.go"

	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// ErrUntrusted means that the server's certificate cannot be verified with the given
// certificate authorities, or that the server has no TLS.
var ErrUntrusted = errors.New("the certificate of the bus is not trusted")

// Probe connects to address without a key, and returns an error if the server there is
// unusable for every party, for example because the authorities in ca (PEM) have not issued
// its certificate. An unreachable server is not an error, because it may not be running
// yet.
func Probe(address string, ca []byte) error {
	if err := probe(address, ca); !isUnreachable(err) {
		return err
	}
	return nil
}

// probe is like [Probe], but also returns an error if the server is unreachable.
func probe(address string, ca []byte, options ...nats.Option) error {
	options = append(options, nats.Timeout(connectTimeout), nats.NoReconnect())
	if len(ca) > 0 {
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(ca) {
			return fmt.Errorf("%w: the authority is not a PEM certificate", ErrUntrusted)
		}
		options = append(options, nats.Secure(&tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}))
	}
	nc, err := nats.Connect(address, append(options, new(linkDialer).wrap)...)
	certificate, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case err == nil:
		nc.Close()
		return nil
	case errors.Is(err, nats.ErrAuthorization): // the TLS handshake has succeeded, and a probe without a key is expected to be refused
		return nil
	case untrusted:
		err = fmt.Errorf("%w: %w", ErrUntrusted, certificate.Err)
	case errors.Is(err, nats.ErrSecureConnWanted):
		err = fmt.Errorf("%w: the server has no TLS", ErrUntrusted)
	}
	return fmt.Errorf("connecting to NATS at %s: %w", address, err)
}

// trustAuthorities is like [nats.RootCAs], but first normalizes the file's text encoding.
// The client reads the file again for each connection.
func trustAuthorities(file string) nats.Option {
	return nats.ClientTLSConfig(nil, func() (*x509.CertPool, error) {
		saved, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("reading the certificate authority of the bus: %w", err)
		}
		text, err := savedtext.Normalize(saved)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s contains no certificate in PEM format", file)
		}
		return roots, nil
	})
}
