package doctor

import (
	"context"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/observe"
)

func TestWatchSaysWhatLastsOnceAndReadyAfterEachRepair(t *testing.T) {
	t.Parallel()
	var said []string
	w := watcher{ready: func() { said = append(said, "ready") }, report: func(f health.Finding) { said = append(said, f.Text) }}
	with := func(findings ...health.Finding) answer {
		return answer{service: service{name: coordinator}, state: observe.State{Started: true, Findings: findings}}
	}
	down := answer{service: service{name: coordinator, address: "here"}, err: syscall.ECONNREFUSED}
	soon := health.Finding{Level: health.Warning, Topic: health.Policy, Text: "ends soon"}
	now := time.Unix(0, 0)
	for i, step := range []struct {
		after  time.Duration
		answer answer
		want   []string
	}{
		{0, down, nil},
		{findingGrace, down, nil},
		{startGrace, down, []string{"process coordinator does not answer at here"}},
		{0, with(health.Forked("old")), nil},
		{findingGrace, with(health.Forked("old")), []string{"log forked: old"}},
		{time.Hour, with(health.Forked("older")), nil},
		{0, with(soon), []string{"ends soon", "ready"}},
		{time.Second, with(soon, health.Forked("for a moment")), nil},
		{time.Second, with(soon), nil},
		{0, with(health.Forked("again")), nil},
		{findingGrace, with(health.Forked("again")), []string{"log forked: again"}},
		{0, with(), []string{"ready"}},
	} {
		said, now = nil, now.Add(step.after)
		w.update([]answer{step.answer}, now)
		if !slices.Equal(said, step.want) {
			t.Errorf("step %d: said %q, want %q", i, said, step.want)
		}
	}
}

func TestWatchWarnsOfARebuilderThatIsNotAddedYetAndSaysWhenItIsReady(t *testing.T) {
	t.Parallel()
	var said []string
	w := watcher{ready: func() { said = append(said, "ready") }, report: func(f health.Finding) { said = append(said, string(f.Level)+": "+f.Text) }}
	waiting := answer{service: service{name: rebuilder}, state: observe.State{Failing: []string{"nats: rebuilder gamma " + bus.NotAddedYet}}}
	added := answer{service: service{name: rebuilder}, state: observe.State{Started: true}}
	for i, a := range []answer{waiting, waiting, waiting, added} {
		w.update([]answer{a}, time.Unix(0, 0).Add(time.Duration(i)*startGrace))
	}
	if want := []string{"warning: the rebuilder waits until the admins have added it to the policy", "ready"}; !slices.Equal(said, want) {
		t.Errorf("said %q, want %q", said, want)
	}
}

func TestAProcessThatHangsIsNotSaidNotToStart(t *testing.T) {
	t.Parallel()
	a := answer{service: service{name: rebuilder, startAdvice: "it does not start"}, err: context.DeadlineExceeded}
	if f := a.findings()[0]; !strings.Contains(f.Advice, "hangs") {
		t.Errorf("advice %q", f.Advice)
	}
}
