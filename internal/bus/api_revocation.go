package bus

import "context"

// Revocation is the revocation of an OpenPGP key, with the certificate against which it verifies.
// Both are binary.
type Revocation struct {
	Certificate []byte `json:"certificate"`
	Signature   []byte `json:"signature"`
}

// RevocationAPI is the part of an [API] that serves [Conn.LogRevocation].
type RevocationAPI interface {
	LogRevocation(ctx context.Context, r Revocation) *Error
}

// LogRevocation asks a coordinator to add r to the log. It does not retry. It is not an
// error if the log already has the revocation. Only signers may call it.
func (c *Conn) LogRevocation(ctx context.Context, r Revocation) error {
	reply, err := callOnce[PolicyReply](ctx, c, subjectPolicy, reportTimeout, PolicyRequest{Revocation: &r})
	return replyError(err, reply.Error)
}

// Revocations returns the revocations that the coordinators have stored, as binary OpenPGP
// signatures. The caller must verify them.
func (c *Conn) Revocations(ctx context.Context) ([][]byte, error) {
	reply, err := c.statusOnce(ctx, StatusRequest{Revocations: true})
	return reply.Revocations, err
}
