package bus

import "context"

// SignerCertificate asks a signer for its certificate with the given fingerprint. The
// result is empty if the signer that replies does not have it. It does not retry.
//
// The query travels as a [DecideRequest] that has no cases (releases to decide).
func (c *Conn) SignerCertificate(ctx context.Context, fingerprint string) ([]byte, error) {
	r, err := callOnce[DecideReply](ctx, c, subjectDecide, healthTimeout, DecideRequest{Certificate: fingerprint})
	return r.Certificate, err
}

// WithCertificates wraps s so that it also serves [Conn.SignerCertificate], by calling
// find.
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
