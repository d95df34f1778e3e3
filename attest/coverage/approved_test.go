package coverage_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
)

func TestAPackageThatWasSignedByApprovalIsNotCovered(t *testing.T) {
	for _, rule := range attest.IndexRules() {
		r, p := newRepository(t, rule), hello("1.0")
		x := r.NewApprovedFile()
		x.SetFile([]byte(p.Content))
		x.Approval.Name = p.FileName()
		x.Sign(t).Made(t)
		r.follow(t)
		if got := r.publish(t, p); got.Counts.Covered != 0 || (got.Refused == 0) != (rule == attest.IndexReport) {
			t.Errorf("rule %s: %+v", rule, got)
		}
		r.decide(t, p)
		if got := r.publish(t, p); got.Counts.Covered != 1 {
			t.Errorf("rule %s, after the same bytes were rebuilt: %+v", rule, got)
		}
	}
}
