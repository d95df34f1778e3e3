package bus

import "context"

// SignerRevocations asks a signer once for the OpenPGP revocations in its files. Older ones refuse
// with [KindInvalid].
func (c *Conn) SignerRevocations(ctx context.Context) ([][]byte, error) {
	r, err := askOnce[DecideReply](ctx, c, subjectDecide, healthTimeout, DecideRequest{Revocations: true})
	return r.Revocations, err
}

// WithRevocations returns a signer that also answers [Conn.SignerRevocations], with what list returns.
func WithRevocations(s Signer, list func() [][]byte) Signer { return revocationSigner{s, list} }

type revocationSigner struct {
	Signer

	list func() [][]byte
}

// Decide implements [Signer].
func (r revocationSigner) Decide(ctx context.Context, q DecideRequest) DecideReply {
	if !q.Revocations || len(q.Cases) > 0 {
		return r.Signer.Decide(ctx, q)
	}
	return DecideReply{Revocations: r.list()}
}
