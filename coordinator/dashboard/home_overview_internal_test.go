package dashboard

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator"
)

func TestAScheduledRebuilderIsSilentOnlyWhenItsRunIsOverdue(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	seen := attest.At(time.Now())
	o := &overview{policy: &w.Policy, work: map[string]coordinator.WorkView{
		w.Rebuilders[0].Name(): {Seen: seen, Next: seen.Add(6 * time.Hour)},
	}}
	for after, want := range map[time.Duration]RebuilderStatus{6 * time.Hour: StatusAnswers, 8 * time.Hour: StatusSilent} {
		if got := summarizeRebuilders(o, seen.Add(after))[0]; got.Status != want {
			t.Errorf("after %v %s is %s, want %s", after, got.Name, got.Status, want)
		}
	}
}
