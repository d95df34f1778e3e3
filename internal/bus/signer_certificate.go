package bus

import "context"

// SignerCertificate asks a signer once for the certificate with a fingerprint, as it would come with
// a signature. It is empty if that signer does not hold it. Older ones refuse with [KindInvalid].
func (c *Conn) SignerCertificate(ctx context.Context, fingerprint string) ([]byte, error) {
	r, err := callOnce[DecideReply](ctx, c, subjectDecide, healthTimeout, DecideRequest{Certificate: fingerprint})
	return r.Certificate, err
}

// WithCertificates returns a signer that also answers [Conn.SignerCertificate], with what find returns.
func WithCertificates(s Signer, find func(fingerprint string) []byte) Signer {
	return certificateSigner{s, find}
}

type certificateSigner struct {
	Signer

	find func(fingerprint string) []byte
}

// Decide implements [Signer].
func (c certificateSigner) Decide(ctx context.Context, q DecideRequest) DecideReply {
	if q.Certificate == "" || len(q.Cases) > 0 {
		return c.Signer.Decide(ctx, q)
	}
	return DecideReply{Certificate: c.find(q.Certificate)}
}
