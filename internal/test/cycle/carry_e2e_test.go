//go:build e2e

package cycle_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// permanent is a machine that runs the first rebuilder all the time, with one slot.
type permanent struct {
	*onceRun

	handled atomic.Int64 // tasks
	stop    func()
}

func (p *permanent) Tasks(ctx context.Context, name string, slots int, handle func(context.Context, bus.TaskMessage)) error {
	return p.Conn.Tasks(ctx, name, slots, func(ctx context.Context, m bus.TaskMessage) {
		if p.onTask != nil {
			p.onTask(&m)
		}
		handle(ctx, m)
		p.handled.Add(1)
	})
}

func (s *scheduledRebuilder) startPermanent(t *testing.T, changes ...func(*onceRun)) *permanent {
	t.Helper()
	p := &permanent{onceRun: &onceRun{owner: s, spool: t.TempDir()}}
	for _, change := range changes {
		change(p.onceRun)
	}
	p.Conn = s.Connect(t, bus.Identity{Role: bus.RoleRebuilder, Name: s.name})
	spool, err := rebuilder.OpenSpool(p.spool)
	testkit.Check(t, err)
	agent, err := rebuilder.New(rebuilder.Config{
		Name: s.name, Key: s.Rebuilders[0], Trust: s.Trust(t), Bus: p, Spool: spool, Sandbox: s.sandbox, Slots: 1,
		Backends: []backend.Backend{&s.backend}, Drain: testkit.Patience, Log: harness.Logger(t),
	})
	testkit.Check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- agent.Run(ctx) }()
	p.stop = sync.OnceFunc(func() {
		cancel()
		testkit.Check(t, <-ended)
		testkit.Check(t, spool.Close())
	})
	t.Cleanup(p.stop)
	return p
}

func (p *permanent) awaitHandled(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "the end of a task", func() bool { return p.handled.Load() > 0 })
}

// holdBuilds makes builds wait until finish is called. Each build first sends its version.
func (s *scheduledRebuilder) holdBuilds(t *testing.T) (begun chan string, finish func()) {
	t.Helper()
	begun = make(chan string, 100)
	open := make(chan struct{})
	s.backend.onBuild = func(job backend.Job, _ io.Writer) error {
		begun <- job.Version
		select {
		case <-open:
		case <-t.Context().Done():
		}
		return nil
	}
	return begun, func() { close(open) }
}

// awaitVote waits until the newest attempt at the request of a release has the first rebuilder's
// vote, and returns that attempt. With later, it must be another attempt than the release.
func (s *scheduledRebuilder) awaitVote(t *testing.T, release attest.Digest, later bool) attest.Digest {
	t.Helper()
	var voted attest.Digest
	testkit.Eventually(t, "the vote", func() bool {
		voted = s.Await(t, release, "known", func(*harness.Status) bool { return true }).Newest
		var votes int
		s.sql(t, `SELECT count(*) FROM reprosign.statements WHERE outcome = 'built' AND rebuilder = '`+s.name+`' AND release = '\x`+voted.String()+`'`, &votes)
		return votes > 0 && (voted != release) == later
	})
	return voted
}

func (s *scheduledRebuilder) wantBuilds(t *testing.T, want int64) {
	t.Helper()
	if n := s.backend.builds.Load(); n != want {
		t.Errorf("%d builds, want %d", n, want)
	}
}

// editPolicy changes the policy, and waits for the attempt that follows a release.
func (s *scheduledRebuilder) editPolicy(t *testing.T, release attest.Digest, change func(*policy.Policy)) {
	t.Helper()
	s.SubmitPolicy(t, s.Successor(t, change))
	s.Await(t, release, "followed by another attempt", func(s *harness.Status) bool { return s.Newest != release })
}

func raiseQuota(p *policy.Policy) { p.Publishers[0].Quota++ }

func wantDeliverable(t *testing.T, spool string, release attest.Digest) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(spool, release.String(), "out", "hello-1.0")); err != nil {
		t.Errorf("the output cannot be delivered: %v", err)
	}
}

func TestE2ETwoMachinesThatBothBuildAReleasePublishOneVote(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	begun, finish := s.holdBuilds(t)
	release := s.open(t, "1.0")
	// The bus takes the task back, as it does from a machine that is silent.
	silent := s.startPermanent(t, func(r *onceRun) { r.onTask = func(m *bus.TaskMessage) { m.Later(0) } })
	<-begun
	other := s.startPermanent(t)
	<-begun
	finish()
	silent.awaitHandled(t)
	other.awaitHandled(t)
	s.awaitVote(t, release, false)
	s.wantStatements(t, 1)
}

func TestE2EAVoteSurvivesAnOutageOfTheCoordinatorAndARestart(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	release := s.open(t, "1.0")
	s.StopCoordinator()
	first := s.startPermanent(t)
	first.awaitHandled(t)
	first.stop()
	s.StartCoordinator(t)
	s.startPermanent(t, func(r *onceRun) { r.spool = first.spool })
	s.awaitVote(t, release, false)
	s.wantStatements(t, 1)
	s.wantBuilds(t, 1)
}

func TestE2EAVoteKeepsItsOutputsIfTheAnswerToItsDepositIsLost(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	release := s.open(t, "1.0")
	var lost atomic.Bool
	p := s.startPermanent(t, func(r *onceRun) {
		r.deposit = func(d bus.Deposit, ask func() (bus.Deposited, error)) (bus.Deposited, error) {
			stored, err := ask()
			if d.Sealed != nil && !lost.Swap(true) {
				return bus.Deposited{}, bus.Errorf(bus.KindUnavailable, "no answer")
			}
			return stored, err
		}
	})
	wantDeliverable(t, p.spool, s.awaitVote(t, release, false))
	s.wantBuilds(t, 1)
}

func TestE2EACoordinatorThatTakesNoDepositForAReleaseGetsTheVote(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	s.startPermanent(t, func(r *onceRun) {
		r.deposit = func(bus.Deposit, func() (bus.Deposited, error)) (bus.Deposited, error) {
			return bus.Deposited{}, bus.Errorf(bus.KindNotFound, "no such release")
		}
	})
	s.awaitVote(t, s.Submit(t, s.Request(t, "1.0", nil)), false)
}

func TestE2EAPolicyEditKeepsARunningAndAFinishedBuild(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	finished := s.open(t, "1.0")
	running := s.open(t, "2.0")
	begun, open := make(chan struct{}, 2), make(chan struct{})
	s.backend.onBuild = func(job backend.Job, _ io.Writer) error {
		if job.Version == "2.0" {
			begun <- struct{}{}
			select {
			case <-open:
			case <-t.Context().Done():
			}
		}
		return nil
	}
	p := s.startPermanent(t)
	<-begun
	s.awaitVote(t, finished, false)
	s.editPolicy(t, running, raiseQuota)
	// The only slot is still busy.
	wantDeliverable(t, p.spool, s.awaitVote(t, finished, true))
	close(open)
	s.awaitVote(t, running, true)
	s.wantBuilds(t, 2)
}

func TestE2EOnceKeepsABuildAcrossAPolicyEditUnlessItAsksForAnother(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*policy.Policy)
		builds int64
	}{
		"quota":     {raiseQuota, 1},
		"isolation": {func(p *policy.Policy) { p.Suites[0].MinIsolation = attest.IsolationBwrap }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScheduledRebuilder(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].MinIsolation = attest.IsolationUID }})
			begun, finish := s.holdBuilds(t)
			release := s.open(t, "1.0")
			r, run := s.prepare(t)
			var running sync.WaitGroup
			running.Go(run)
			<-begun
			s.editPolicy(t, release, c.change)
			testkit.Eventually(t, "the next task on the bus", func() bool { return s.backlog(t).New > 0 })
			finish()
			running.Wait()
			testkit.Check(t, r.err)
			s.wantStatements(t, 1)
			s.wantBuilds(t, c.builds)
		})
	}
}

func TestE2EABuildOutlastsTheDeadlineOfAnAttempt(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].Deadline, p.Suites[0].Retries = 5, 50 }})
	begun, finish := s.holdBuilds(t)
	s.startPermanent(t)
	first := s.Submit(t, s.Request(t, "1.0", nil))
	<-begun
	s.Await(t, first, "followed by another attempt", func(s *harness.Status) bool { return s.Newest != first })
	finish()
	s.awaitVote(t, first, true)
	s.wantBuilds(t, 1)
}

func TestE2EAfterDissentTheNextAttemptIsBuiltAnew(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	first := s.open(t, "1.0")
	dissent := s.Statement(t, first, s.Rebuilders[1], harness.Build(t, "1.0", ""))
	s.Deliver(t, harness.Message(t, "rebuilder-2", dissent))
	s.startPermanent(t).awaitHandled(t)
	s.awaitVote(t, first, false)

	s.PassDeadline(t, first)
	s.awaitVote(t, first, true)
	s.wantBuilds(t, 2)
}

func TestE2EOpenReleasesAreBuiltBeforeSignedOnes(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T, *scheduledRebuilder){
		"permanent": func(t *testing.T, s *scheduledRebuilder) { s.startPermanent(t) },
		"once":      func(t *testing.T, s *scheduledRebuilder) { s.run(t).want(t, rebuilder.Summary{Answered: 3}, "") },
		"after a restart": func(t *testing.T, s *scheduledRebuilder) {
			first := s.startPermanent(t)
			testkit.Eventually(t, "a build", func() bool { return s.backend.builds.Load() > 0 })
			first.stop()
			s.startPermanent(t, func(r *onceRun) { r.spool = first.spool })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScheduledRebuilder(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].MaxDissent = 1 }})
			begun, finish := s.holdBuilds(t)
			finish()
			var releases []attest.Digest
			for _, version := range []string{"1.0", "1.1"} {
				release := s.open(t, version)
				for _, key := range s.Rebuilders[1:] {
					s.Publish(t, key.Name(), s.Statement(t, release, key, harness.Build(t, version, "")))
				}
				s.AwaitState(t, release, bus.StateSigned)
				releases = append(releases, release)
			}
			releases = append(releases, s.open(t, "2.0"))
			start(t, s)
			for _, release := range slices.Backward(releases) {
				s.awaitVote(t, release, false)
			}
			if first := <-begun; first != "2.0" {
				t.Errorf("version %s was built first, want the open release 2.0", first)
			}
		})
	}
}
