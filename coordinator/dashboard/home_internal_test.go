package dashboard

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator"
)

func TestTheHeadlineFitsEveryNumberOfPackages(t *testing.T) {
	t.Parallel()
	for want, shares := range map[string][]publishedShare{
		"There are no packages yet":                nil,
		"No package is published yet":              {{Refused: 1}},
		"0 of 2 packages are reproducible":         {{Failed: 1, NotReproduced: 1}},
		"412 of 430 packages are reproducible":     {{Reproduced: 400, Refused: 7}, {Reproduced: 12, NotReproduced: 18}},
		"3 packages were built once, not compared": {{BuiltOnce: 3}},

		"2 of 3 packages are reproducible as published":                                     {{PublisherDiffers: 1}, {Reproduced: 2}},
		"2 of 2 packages are reproducible, and 1 more was built once, not compared":         {{Reproduced: 2, BuiltOnce: 1}},
		"1 of 1 package is reproducible, 1 more was withdrawn, and 2 more were not rebuilt": {{Reproduced: 1, Withdrawn: 1, NotRebuilt: 2}},
	} {
		var suites []SuiteShare
		for _, share := range shares {
			suites = append(suites, SuiteShare{Published: share})
		}
		if got := describePackages(suites); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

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
