package bus

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// Rollbacks returns the permissions to go back that an index can use now, oldest first: they have not
// ended, and no theft has voided them. It is the coordinator's word, so no signature is verified.
// Older coordinators refuse with [KindInvalid].
func (c *Conn) Rollbacks(ctx context.Context, name IndexName) ([]attest.Rollback, error) {
	reply, err := c.statusOnce(ctx, StatusRequest{Rollbacks: &name})
	if err != nil {
		return nil, err
	}
	var all []attest.Rollback
	for _, e := range reply.Rollbacks {
		if e == nil {
			return nil, Errorf(KindInternal, "the coordinator's answer has an empty permission to go back")
		}
		r, err := attest.ParseRollback(e.Payload)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}
