package setup

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// maxServerPEM is the largest size of a file with a server's certificates or key, in bytes.
const maxServerPEM = 1 << 20

// serverKey returns the TLS certificate chain and key of this host's NATS server, in PEM.
// It reads the files that the options name, or else the installed file [Place.natsKey]. It
// verifies the installed file too, because a newer invitation from the admins may have
// another host name or CA.
func (h busHost) serverKey() ([]byte, error) {
	file := cmp.Or(h.options.Bus.Certificate, h.natsKey())
	chain, err := userfile.ReadSaved(file, maxServerPEM)
	if err != nil {
		return nil, err
	}
	key, err := userfile.ReadSaved(cmp.Or(h.options.Bus.Key, h.natsKey()), maxServerPEM)
	if err != nil {
		return nil, err
	}
	// Append the key to the chain. If the two are equal, one file already has both.
	if !bytes.Equal(chain, key) {
		key = slices.Concat(chain, []byte("\n"), key)
	}
	if err := h.checkServerKey(key); err != nil {
		return nil, failure.Advise(failure.Usagef("%s: %w", file, err),
			"nothing was changed; pass --tls-cert with a certificate for %s from the CA in the invitation, followed by any intermediate certificates, and --tls-key with its key", h.own.Hostname())
	}
	return key, nil
}

// checkServerKey verifies the PEM data chainAndKey, as the parties will. If the bus is a
// cluster, it also verifies it as a client certificate, as the other servers will.
func (h busHost) checkServerKey(chainAndKey []byte) error {
	pair, err := tls.X509KeyPair(chainAndKey, chainAndKey)
	if err != nil {
		return err
	}
	o := x509.VerifyOptions{DNSName: h.own.Hostname(), Intermediates: x509.NewCertPool()}
	o.Intermediates.AppendCertsFromPEM(chainAndKey)
	if h.invitation.CA != "" {
		o.Roots = x509.NewCertPool()
		o.Roots.AppendCertsFromPEM([]byte(h.invitation.CA))
	}
	if _, err := pair.Leaf.Verify(o); err != nil || len(h.others) == 0 {
		return err
	}
	o.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if _, err := pair.Leaf.Verify(o); err != nil {
		return fmt.Errorf("the servers of a cluster connect to one another, which requires the extended key usage clientAuth: %w", err)
	}
	return nil
}
