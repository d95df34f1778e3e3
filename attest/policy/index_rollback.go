package policy

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// AdmitRollback returns an error unless rollback r names this policy's log, and an existing
// suite and index. A rollback is the admins' permission for an index to offer an earlier
// version of a package again. AdmitRollback verifies no signature.
func (p *Policy) AdmitRollback(r attest.Rollback) error {
	if r.Log != p.Log.Origin {
		return fmt.Errorf("the rollback is for the log %s, not for %s", r.Log, p.Log.Origin)
	}
	s, err := p.Suite(r.Suite)
	if err != nil {
		return err
	}
	_, err = s.Index(r.Index)
	return err
}
