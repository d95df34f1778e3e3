package bus

import "context"

// Proof asks for the proof that the decision at an index of the log was logged before its policy
// ended, in canonical JSON. The error is of [KindNotFound] while no published policy follows it.
func (c *Conn) Proof(ctx context.Context, index int64) ([]byte, error) {
	r, err := c.Status(ctx, StatusRequest{Proof: &index})
	return r.Evidence, err
}
