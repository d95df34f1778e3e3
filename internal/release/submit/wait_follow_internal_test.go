package submit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// statusOfThree returns a release that needs two of three operators, of which some have answered.
func statusOfThree(state bus.State, answered int) *bus.ReleaseStatus {
	s := &bus.ReleaseStatus{State: state, Threshold: 2, Code: policy.ReasonCode{Kind: policy.ReasonOther}}
	for i, operator := range []string{"alpha", "beta", "gamma"} {
		vote := bus.VoteStatus{Operator: operator, View: "pending"}
		if i < answered {
			vote.View = "reported"
		}
		s.Votes = append(s.Votes, vote)
	}
	return s
}

func TestOnlyExpectedWaitsAreRoutine(t *testing.T) {
	t.Parallel()
	failed := statusOfThree("building", 1)
	failed.Code.Failure = attest.BuildFailed
	synctest.Test(t, func(t *testing.T) {
		var f follower
		for _, step := range []struct {
			name   string
			after  time.Duration
			status *bus.ReleaseStatus
			want   bool
		}{
			{"the first status", 0, statusOfThree("building", 0), false},
			{"the first answer", time.Minute, statusOfThree("building", 1), true},
			{"a failed build", 0, failed, false},
			{"the wait for the last operator", 0, statusOfThree("building", 2), false},
			{"a long wait for a quorum", usualBuild, statusOfThree("building", 1), false},
			{"dissent", 0, statusOfThree("held", 3), false},
			{"the wait for the log", 0, statusOfThree("agreed", 3), true},
			{"a long wait for the log", bus.UsualSigning, statusOfThree("agreed", 3), false},
		} {
			<-time.After(step.after)
			f.last = step.status
			if got := f.isRoutine(); got != step.want {
				t.Errorf("%s is routine: got %t, want %t", step.name, got, step.want)
			}
		}
	})
}
