package coordinator_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
)

var agreedSet, otherSet = attest.Digest{1}, attest.Digest{2}

// agreedCase returns a release on which three of five operators agree. Its suite has no settle time.
func agreedCase(t *testing.T, change func(*policy.Policy)) (*policy.Version, coordinator.Case) {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{Rebuilders: 5, Threshold: 3, Change: func(p *policy.Policy) {
		p.Suites[0].Settle = 0
		p.Suites[0].MaxDissent = 0
		if change != nil {
			change(p)
		}
	}})
	opened := w.Policy.Issued.Add(time.Minute)
	k := coordinator.Case{Case: policy.Case{
		Request: attest.Request{
			Publisher: w.Publisher.Name(), Suite: evidencetest.Suite, Source: evidencetest.Source, Version: "1.0",
			Architecture: evidencetest.Architecture, Recipe: attest.Recipe{Backend: "command"},
		},
		Opening: attest.Opening{Policy: w.Version.Digest, PolicySerial: 1, Attempt: 1, Opened: opened, Deadline: opened.Add(time.Hour)},
	}}
	k.Votes = []policy.Vote{voteOf("1", agreedSet), voteOf("2", agreedSet), voteOf("3", agreedSet)}
	return w.Version, k
}

func voteOf(number string, set attest.Digest) policy.Vote {
	v := reportOf(number, attest.Built)
	v.Set = set
	return v
}

func reportOf(number string, outcome attest.Outcome) policy.Vote {
	return policy.Vote{
		Statement: attest.SHA256([]byte(number)),
		Rebuild:   attest.Rebuild{Rebuilder: "rebuilder-" + number, Outcome: outcome, Isolation: attest.IsolationBwrap},
	}
}

func earlierVoteOf(number string, set attest.Digest) coordinator.EarlierVote {
	return coordinator.EarlierVote{Rebuilder: "rebuilder-" + number, Operator: "operator-" + number, Set: set}
}

func TestAnAgreedReleaseWaitsOnlyForEarlierDissentersThatCouldHoldIt(t *testing.T) {
	t.Parallel()
	type (
		earlier = []coordinator.EarlierVote
		votes   = []policy.Vote
	)
	fourth := earlier{earlierVoteOf("4", otherSet)}
	both := earlier{earlierVoteOf("4", otherSet), earlierVoteOf("5", otherSet)}
	tolerateOne := func(p *policy.Policy) { p.Suites[0].MaxDissent = 1 }
	lapse := func(p *policy.Policy) { p.Rebuilders[3].ValidUntil = p.Issued + 1 }
	for name, c := range map[string]struct {
		earlier earlier
		now     votes
		change  func(*policy.Policy)
		waits   bool
	}{
		"nobody has voted earlier":              {},
		"the earlier vote was for these files":  {earlier: earlier{earlierVoteOf("4", agreedSet)}},
		"the dissenter is silent":               {earlier: fourth, waits: true},
		"the dissenter has also voted for them": {earlier: earlier{earlierVoteOf("4", agreedSet), fourth[0]}, waits: true},
		"only another operator has answered":    {earlier: fourth, now: votes{voteOf("5", agreedSet)}, waits: true},
		"the dissenter now agrees":              {earlier: fourth, now: votes{voteOf("4", agreedSet)}},
		"the dissenter's build has failed":      {earlier: fourth, now: votes{reportOf("4", attest.BuildFailed)}},
		"the dissenter's machine had a fault":   {earlier: fourth, now: votes{reportOf("4", attest.InfraError)}, waits: true},
		"the dissenter's key has lapsed":        {earlier: fourth, change: lapse, waits: true},
		"the dissenter has another rebuilder":   {earlier: earlier{{Rebuilder: "old", Operator: "operator-4", Set: otherSet}}, waits: true},
		"the dissenter was renamed":             {earlier: earlier{{Rebuilder: "rebuilder-4", Operator: "old", Set: otherSet}}, waits: true},
		"the dissenter was removed":             {earlier: earlier{earlierVoteOf("6", otherSet)}},
		"the suite tolerates the dissenter":     {earlier: fourth, change: tolerateOne},
		"the suite tolerates only one of two":   {earlier: both, change: tolerateOne, waits: true},
		"one of these two now agrees":           {earlier: both, now: votes{voteOf("5", agreedSet)}, change: tolerateOne},
		"another operator now dissents":         {earlier: fourth, now: votes{voteOf("5", otherSet)}, change: tolerateOne, waits: true},
	} {
		version, k := agreedCase(t, c.change)
		k.Earlier = c.earlier
		k.Votes = append(k.Votes, c.now...)
		got := coordinator.Judge(version, k, k.Opening.Opened)
		if got.State != bus.StateBuilding {
			t.Errorf("%s: the release is %s: %s", name, got.State, got.Reason)
		}
		if got.Close == c.waits {
			t.Errorf("%s: closed is %t, want %t: %s", name, got.Close, !c.waits, got.Reason)
		}
	}
}

func TestTheWaitForAnEarlierDissenterEndsAtTheDeadline(t *testing.T) {
	t.Parallel()
	version, k := agreedCase(t, nil)
	k.Earlier = []coordinator.EarlierVote{earlierVoteOf("4", otherSet)}
	waiting := coordinator.Judge(version, k, k.Opening.Deadline-1)
	if waiting.Close {
		t.Error("the votes were closed before the deadline")
	}
	if waiting.Due != k.Opening.Deadline {
		t.Errorf("the release is judged again at %v, want its deadline, %v", waiting.Due, k.Opening.Deadline)
	}
	for _, late := range []time.Duration{0, policy.Grace} {
		if got := coordinator.Judge(version, k, k.Opening.Deadline.Add(late)); !got.Close {
			t.Errorf("%v after the deadline the release is %s: %s", late, got.State, got.Reason)
		}
	}
}

func TestTheReasonOfTheWaitDoesNotTellWhoDissented(t *testing.T) {
	t.Parallel()
	version, k := agreedCase(t, nil)
	reasonIfDissenterIs := func(number string) string {
		k.Earlier = []coordinator.EarlierVote{earlierVoteOf(number, otherSet)}
		return coordinator.Judge(version, k, k.Opening.Opened).Reason
	}
	fourth, fifth := reasonIfDissenterIs("4"), reasonIfDissenterIs("5")
	if fourth != fifth {
		t.Errorf("the reasons differ:\n%s\n%s", fourth, fifth)
	}
	if !strings.Contains(fourth, "no result yet from operator-4, operator-5") {
		t.Errorf("the reason does not name who has not answered: %s", fourth)
	}
}

func TestTheSettleTimePromisesNoSignatureWhileAnEarlierDissenterIsSilent(t *testing.T) {
	t.Parallel()
	version, k := agreedCase(t, func(p *policy.Policy) { p.Suites[0].Settle = 600 })
	const promise = "then it is signed without them"
	if got := coordinator.Judge(version, k, k.Opening.Opened); !strings.Contains(got.Reason, promise) {
		t.Fatalf("without earlier dissent, the reason is %q", got.Reason)
	}
	k.Earlier = []coordinator.EarlierVote{earlierVoteOf("4", otherSet)}
	if got := coordinator.Judge(version, k, k.Opening.Opened); !strings.HasPrefix(got.Reason, "waiting for an operator that dissented earlier") {
		t.Errorf("with earlier dissent, the reason is %q", got.Reason)
	}
}
