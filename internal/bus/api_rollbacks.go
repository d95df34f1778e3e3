package bus

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// Rollbacks returns the rollback permissions that the named index can use now, in the order
// in which the coordinators stored them. With such a permission, the admins allow an index
// to offer an older version of a package again. It is usable until it expires, unless a
// policy declares so many of its signing keys stolen that too few remain.
//
// Rollbacks trusts the coordinator and verifies no signatures.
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
