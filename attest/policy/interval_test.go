package policy_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestACheckpointIntervalMustLeaveTimeToSign(t *testing.T) {
	t.Parallel()
	p := evidencetest.New(t, evidencetest.Options{Witnesses: 2}).Policy
	p.Suites[0].Settle = 0
	for _, c := range []struct {
		interval, deadline, age policy.Seconds
		valid                   bool
	}{
		{300, 900, 900, true},
		{301, 9000, 0, false},
		{300, 899, 0, false},
		{300, 900, 899, false},
		{-1, 900, 0, false},
	} {
		p.CheckpointInterval = c.interval
		p.Suites[0].Deadline = c.deadline
		p.Suites[0].MaxCheckpointAge = c.age
		if err := p.Check(); (err == nil) != c.valid || p.Format() != 4 {
			t.Errorf("%+v: got %v, format %d", c, err, p.Format())
		}
	}
}
