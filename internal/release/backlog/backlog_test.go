package backlog_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/release/backlog"
)

func TestTheOperatorsThatTheThresholdNeedsSetThePace(t *testing.T) {
	t.Parallel()
	const strictSuite = "strict" // it needs all three operators
	w := evidencetest.New(t, evidencetest.Options{Rebuilders: 3, Threshold: 2, Change: func(p *policy.Policy) {
		p.Suites[0].Certificates[0].Shared = true
		strict := p.Suites[0]
		strict.Name = strictSuite
		strict.Threshold = 3
		strict.MaxDissent = 0
		p.Suites = append(p.Suites, strict)
	}})
	usual := backlog.Lane{Suite: evidencetest.Suite, Architecture: evidencetest.Architecture, Publisher: w.Publisher.Name()}
	strict := usual
	strict.Suite = strictSuite
	type fleet = [3]backlog.Rebuilder
	free := backlog.Rebuilder{Slots: 1, Owes: 1}
	full := backlog.Rebuilder{Slots: 1, Owes: 2}
	daily := backlog.Rebuilder{Scheduled: true, Owes: 50}
	offline := backlog.Rebuilder{LastSlots: 1, Owes: 2}
	for name, c := range map[string]struct {
		fleet fleet
		lanes []backlog.Lane
		load  backlog.Load
		want  string // the suite whose request is opened
	}{
		"two have room":                     {fleet{free, free, full}, []backlog.Lane{usual}, backlog.Load{}, usual.Suite},
		"one has room":                      {fleet{free, full, full}, []backlog.Lane{usual}, backlog.Load{}, ""},
		"more slots":                        {fleet{free, {Slots: 2, Owes: 3}, full}, []backlog.Lane{usual}, backlog.Load{}, usual.Suite},
		"another coordinator took the room": {fleet{free, free, free}, []backlog.Lane{usual}, backlog.Load{Lane: usual, Started: 2, Starting: 1}, ""},
		"a daily run is needed":             {fleet{free, daily, offline}, []backlog.Lane{usual}, backlog.Load{Lane: usual, Started: 50}, usual.Suite},
		"a daily run is not needed":         {fleet{free, full, daily}, []backlog.Lane{usual}, backlog.Load{}, ""},
		"a daily run leaves some quota":     {fleet{free, free, daily}, []backlog.Lane{strict, usual}, backlog.Load{Lane: strict, Started: 90}, usual.Suite},
		"the quota is used":                 {fleet{free, free, free}, []backlog.Lane{usual}, backlog.Load{Lane: strict, Started: 100}, ""},
		"an offline operator stops a suite": {fleet{free, free, offline}, []backlog.Lane{strict, usual}, backlog.Load{}, usual.Suite},
		"a strict suite gets its turn":      {fleet{free, free, full}, []backlog.Lane{strict, usual}, backlog.Load{}, ""},
		"a stuck suite stops no other":      {fleet{free, free, full}, []backlog.Lane{strict, usual}, backlog.Load{Lane: strict, Started: 2}, usual.Suite},
	} {
		state := backlog.State{Loads: []backlog.Load{c.load}}
		for i, r := range c.fleet {
			r.Name = w.Rebuilders[i].Name()
			state.Rebuilders = append(state.Rebuilders, r)
		}
		for _, lane := range c.lanes {
			state.Heads = append(state.Heads, backlog.Head{Lane: lane})
		}
		if got, _ := state.Next(w.Version); got.Suite != c.want {
			t.Errorf("%s: a request of suite %q is opened, want %q", name, got.Suite, c.want)
		}
	}
}

func TestAPausedRequestHasItsCode(t *testing.T) {
	t.Parallel()
	if got := (backlog.Request{Waits: true, Paused: true}).Code().Kind; got != policy.ReasonPaused {
		t.Errorf("the kind is %q", got)
	}
}
