package nethsm

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"net"
	"net/url"

	"github.com/reprosign/reprosign/signer/key"
)

// Identify connects to the https URL address, and returns a Trust that pins the certificate
// which the server presents. It does not verify the certificate, so another server may have
// responded. Before you use the result, compare it with the fingerprint that the device
// itself shows.
func Identify(ctx context.Context, address string) (Trust, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" || u.Hostname() == "" {
		return Trust{}, fmt.Errorf("%w: the URL is not https, host and port, like https://192.168.1.1", key.ErrMisconfigured)
	}
	port := cmp.Or(u.Port(), "443")
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	plain, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), port))
	if err != nil {
		return Trust{}, fmt.Errorf("%w: asking %s for its certificate: %w", key.ErrUnavailable, u.Host, err)
	}
	conn := tls.Client(plain, &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true}) //nolint:gosec // G402: a person compares the certificate
	defer conn.Close()
	if err := conn.HandshakeContext(ctx); err != nil {
		return Trust{}, fmt.Errorf("%w: asking %s for its certificate: %w", key.ErrUnavailable, u.Host, err)
	}
	sum := sha256.Sum256(conn.ConnectionState().PeerCertificates[0].Raw)
	return ParseTrust(pinPrefix + hex.EncodeToString(sum[:]))
}
