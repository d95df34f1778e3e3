//go:build e2e

package cycle_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// unreproducibleBackend is a back-end that writes random content, so no two builds produce
// the same file. If onBuild is set, each build calls it first, and fails if it returns an
// error.
type unreproducibleBackend struct {
	builds  atomic.Int64
	onBuild func(job backend.Job, log io.Writer) error
}

func (*unreproducibleBackend) Name() string { return "command" }

func (*unreproducibleBackend) Check(backend.Job) error { return nil }

func (*unreproducibleBackend) Fetch(context.Context, backend.Job, *backend.Site) (backend.Inputs, error) {
	return backend.Inputs{{Name: "hello.tar.xz", SHA256: attest.SHA256([]byte("source")), Size: 6}}, nil
}

func (*unreproducibleBackend) Toolchain(context.Context, backend.Job) (map[string]string, error) {
	return map[string]string{}, nil
}

func (u *unreproducibleBackend) Build(_ context.Context, job backend.Job, site *backend.Site, log io.Writer) (sandbox.Result, error) {
	u.builds.Add(1)
	if u.onBuild != nil {
		if err := u.onBuild(job, log); err != nil {
			return sandbox.Result{}, err
		}
	}
	return sandbox.Result{}, os.WriteFile(filepath.Join(site.Out, "hello-"+job.Version), []byte(rand.Text()), 0o644)
}

// scheduledRebuilder runs the first rebuilder of an installation as a scheduled job, which
// exits after each run.
type scheduledRebuilder struct {
	*harness.Installation

	name    string
	backend unreproducibleBackend
	sandbox *sandbox.Sandbox

	mu        sync.Mutex
	published [][]byte // distinct messages published by all runs
}

var onceSandboxes atomic.Uint32

func newScheduledRebuilder(t *testing.T, o harness.Options) *scheduledRebuilder {
	t.Helper()
	s := &scheduledRebuilder{Installation: harness.Start(t, o)}
	s.name = s.Rebuilders[0].Name()
	dir, err := os.MkdirTemp("", "reprosign-once-") //nolint:usetesting // the users of builds must be able to pass through it
	if err == nil {
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
		err = os.Chmod(dir, 0o711)
	}
	if err == nil {
		const users = 4
		first := 1<<29 + uint32(os.Getpid()%1_000_000)*256 + onceSandboxes.Add(1)*users%256
		s.sandbox, err = sandbox.Open(t.Context(), sandbox.Config{WorkDir: dir, LockDir: filepath.Join(dir, "locks"), UIDBase: first, UIDCount: users})
	}
	testkit.Check(t, err)
	return s
}

// open submits version, waits until its task is on the bus, and returns the release id.
func (s *scheduledRebuilder) open(t *testing.T, version string) attest.Digest {
	t.Helper()
	before := s.backlog(t)
	release := s.Submit(t, s.Request(t, version, nil))
	testkit.Eventually(t, "task on the bus", func() bool { return s.backlog(t).New > before.New })
	return release
}

func (s *scheduledRebuilder) backlog(t *testing.T) bus.Backlog {
	t.Helper()
	s.Agents[s.name].RepeatUntil(time.Now().Add(testkit.Patience))
	b, err := s.Agents[s.name].Backlog(t.Context(), s.name)
	testkit.Check(t, err)
	return b
}

// sql runs query on the coordinator's database. If result is not empty, it scans the first
// row into result.
func (s *scheduledRebuilder) sql(t *testing.T, query string, result ...any) {
	t.Helper()
	db, err := pgx.Connect(t.Context(), s.DSN)
	testkit.Check(t, err)
	defer func() { _ = db.Close(t.Context()) }()
	if len(result) == 0 {
		_, err = db.Exec(t.Context(), query)
	} else {
		err = db.QueryRow(t.Context(), query).Scan(result...)
	}
	testkit.Check(t, err)
}

// wantStatements checks that exactly want distinct statements were published over all runs,
// and that the database stores as many for this rebuilder.
func (s *scheduledRebuilder) wantStatements(t *testing.T, want int) {
	t.Helper()
	var stored int
	s.sql(t, `SELECT count(*) FROM reprosign.statements WHERE rebuilder = '`+s.name+`'`, &stored)
	if len(s.published) != want || stored != want {
		t.Errorf("%d different statements were published and %d are stored, want %d", len(s.published), stored, want)
	}
}

// errKilled simulates a kill at a chosen point of a run. Unlike after a real kill, the
// run's tasks are redelivered at once, not after bus.AckWait.
var errKilled = errors.New("killed")

// onceRun is one run of a scheduledRebuilder. It wraps the bus connection so that the hooks
// onTask, publish and deposit can inject faults; a nil hook is skipped. After the run,
// summary, output and err hold its results.
type onceRun struct {
	*bus.Conn

	owner    *scheduledRebuilder
	spool    string // spool directory; a new one by default
	timeout  time.Duration
	key      attest.SigningKey
	log      *slog.Logger
	offerErr error // if set, returned for each offer of outputs
	onTask   func(*bus.TaskMessage)
	publish  func(send func() error) error
	deposit  func(d bus.Deposit, ask func() (bus.Deposited, error)) (bus.Deposited, error)

	summary rebuilder.Summary
	output  string
	err     error
}

func (r *onceRun) PublishVote(ctx context.Context, name string, votes ...bus.EncodedVote) error {
	send := func() error {
		r.owner.mu.Lock()
		if data := votes[0].Data(); !slices.ContainsFunc(r.owner.published, func(p []byte) bool { return bytes.Equal(p, data) }) {
			r.owner.published = append(r.owner.published, data)
		}
		r.owner.mu.Unlock()
		return r.Conn.PublishVote(ctx, name, votes...)
	}
	if r.publish == nil {
		return send()
	}
	return r.publish(send)
}

func (r *onceRun) Deposit(ctx context.Context, name string, d bus.Deposit) (bus.Deposited, error) {
	ask := func() (bus.Deposited, error) { return r.Conn.Deposit(ctx, name, d) }
	if r.deposit == nil {
		return ask()
	}
	return r.deposit(d, ask)
}

func (r *onceRun) TakeTask(ctx context.Context, name string) (*bus.TaskMessage, error) {
	m, err := r.Conn.TakeTask(ctx, name)
	if m != nil && r.onTask != nil {
		r.onTask(m)
	}
	return m, err
}

func (r *onceRun) Explain(ctx context.Context, name string, q bus.ExplainRequest) (bus.ExplainReply, error) {
	if q.Offer != nil && r.offerErr != nil {
		return bus.ExplainReply{}, r.offerErr
	}
	return r.Conn.Explain(ctx, name, q)
}

// Status does not wait: the releases of these tests get no other votes.
func (r *onceRun) Status(ctx context.Context, q bus.StatusRequest) (bus.StatusReply, error) {
	q.WaitFor, q.WaitSeconds = "", 0
	return r.Conn.Status(ctx, q)
}

// prepare sets up a run with changes applied. It returns the run, and a function that
// executes it and stores its results in r.
func (s *scheduledRebuilder) prepare(t *testing.T, changes ...func(*onceRun)) (r *onceRun, run func()) {
	t.Helper()
	r = &onceRun{owner: s, spool: t.TempDir(), timeout: testkit.Patience, key: s.Rebuilders[0], log: harness.Logger(t)}
	for _, change := range changes {
		change(r)
	}
	r.Conn = s.Connect(t, bus.Identity{Role: bus.RoleRebuilder, Name: s.name})
	r.RepeatUntil(time.Now().Add(r.timeout))
	spool, err := rebuilder.OpenSpool(r.spool)
	testkit.Check(t, err)
	agent, err := rebuilder.New(rebuilder.Config{
		Name: s.name, Key: r.key, Trust: s.Trust(t), Bus: r, Explainer: r.Conn, Spool: spool, Sandbox: s.sandbox, Slots: 1,
		Backends: []backend.Backend{&s.backend}, Patience: r.timeout, Drain: testkit.Patience, Log: r.log,
	})
	testkit.Check(t, err)
	return r, func() {
		defer r.Close()
		r.summary, r.err = agent.Once(t.Context(), rebuilder.OnceOptions{Every: time.Hour, Report: func(line string) { r.output += line + "\n" }})
		r.err = errors.Join(r.err, spool.Close())
	}
}

func (s *scheduledRebuilder) run(t *testing.T, changes ...func(*onceRun)) *onceRun {
	t.Helper()
	r, run := s.prepare(t, changes...)
	run()
	return r
}

func (r *onceRun) want(t *testing.T, summary rebuilder.Summary, output string) {
	t.Helper()
	if r.err != nil || r.summary != summary || !strings.Contains(r.output, output) {
		t.Fatalf("run ended with %v, %+v and %q; want %+v and %q", r.err, r.summary, r.output, summary, output)
	}
}

func (r *onceRun) wantKilled(t *testing.T) {
	t.Helper()
	if !errors.Is(r.err, errKilled) {
		t.Fatalf("run ended with %v and %q, want it killed", r.err, r.output)
	}
}

func killedBeforePublishing(r *onceRun) { r.publish = func(func() error) error { return errKilled } }

// killedAfterPublishing returns an option that calls before, publishes the statement, and
// then ends the run with errKilled.
func killedAfterPublishing(before func()) func(*onceRun) {
	return func(r *onceRun) {
		r.publish = func(send func() error) error {
			before()
			return errors.Join(send(), errKilled)
		}
	}
}

func TestE2EOnceAnswersWhatWaitsAndThenFindsNothing(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	s.run(t).want(t, rebuilder.Summary{}, "")
	s.open(t, "1.0")
	s.open(t, "1.1")

	other, err := attest.NewSigningKey(s.name, s.Device.Private)
	testkit.Check(t, err)
	if r := s.run(t, func(r *onceRun) { r.key = other }); bus.KindOf(r.err) != bus.KindDenied || s.backlog(t).New != 2 {
		t.Fatalf("a run with another key ended with %v, and left %+v", r.err, s.backlog(t))
	}

	s.run(t).want(t, rebuilder.Summary{Answered: 2}, "(hello 1.1 amd64): built in this run; the coordinator has the statement")
	s.run(t).want(t, rebuilder.Summary{}, "")
	s.wantStatements(t, 2)
	work, err := s.Reader.Work(t.Context())
	now := attest.At(time.Now())
	if w := work[s.name]; err != nil || !w.OnSchedule(now.Add(time.Hour)) || w.OnSchedule(now.Add(3*time.Hour)) {
		t.Errorf("an hourly rebuilder is expected back at %v (%v)", w.Next, err)
	}
}

func TestE2EOnceWithAFreshDiskRepeatsTheStatementOfAKilledRun(t *testing.T) {
	t.Parallel()
	for name, kill := range map[string]func(*testing.T, *scheduledRebuilder){
		"before it published": func(t *testing.T, s *scheduledRebuilder) {
			s.run(t, killedBeforePublishing).wantKilled(t)
			var sealed []byte
			s.sql(t, `SELECT sealed FROM reprosign.deposits`, &sealed)
			if bytes.Contains(sealed, []byte("hello-1.0")) {
				t.Error("the deposit can be read")
			}
		},
		"before the answer to its deposit": func(t *testing.T, s *scheduledRebuilder) {
			s.run(t, func(r *onceRun) {
				r.deposit = func(d bus.Deposit, ask func() (bus.Deposited, error)) (bus.Deposited, error) {
					if stored, err := ask(); d.Sealed == nil {
						return stored, err
					}
					return bus.Deposited{}, errKilled
				}
			}).wantKilled(t)
		},
		"after it published": func(t *testing.T, s *scheduledRebuilder) {
			s.run(t, killedAfterPublishing(func() {})).wantKilled(t)
		},
		"and the database has lost the deposit, while the vote waits on the bus": func(t *testing.T, s *scheduledRebuilder) {
			s.run(t, killedAfterPublishing(s.StopCoordinator)).wantKilled(t)
			s.sql(t, `DELETE FROM reprosign.deposits`)
			// The coordinator answers questions, but stores no vote until the next run has asked.
			c, _, conn := s.NewCoordinator(t)
			testkit.Check(t, c.Prepare(t.Context()))
			asked := make(chan struct{})
			api := depositHookAPI{c.API(), sync.OnceFunc(func() { close(asked) })}
			testkit.Background(t, func(ctx context.Context) error { return conn.ServeAPI(ctx, api) })
			testkit.Background(t, func(ctx context.Context) error { return conn.ServeLog(ctx, api) })
			testkit.Background(t, func(ctx context.Context) error {
				select {
				case <-asked:
				case <-ctx.Done():
				}
				return c.Run(ctx)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScheduledRebuilder(t, harness.Options{})
			s.open(t, "1.0")
			kill(t, s)
			s.run(t).want(t, rebuilder.Summary{Answered: 1}, "another run")
			s.wantStatements(t, 1)
			if n := s.backend.builds.Load(); n != 1 {
				t.Errorf("%d builds, want 1", n)
			}
		})
	}
}

// depositHookAPI calls onDeposit before it passes a Deposit request to the coordinator.
type depositHookAPI struct {
	bus.Coordinator

	onDeposit func()
}

func (a depositHookAPI) Deposit(ctx context.Context, name string, d bus.Deposit) (bus.Deposited, *bus.Error) {
	a.onDeposit()
	return a.Coordinator.Deposit(ctx, name, d)
}

func TestE2EOnceEndsWhileTheCoordinatorIsDownAndLosesNoVote(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	s.open(t, "1.0")
	s.run(t, killedAfterPublishing(s.StopCoordinator)).wantKilled(t)
	r := s.run(t, func(r *onceRun) { r.timeout = 200 * time.Millisecond })
	if bus.KindOf(r.err) != bus.KindUnavailable {
		t.Fatalf("without a coordinator the run ended with %v", r.err)
	}
	s.StartCoordinator(t)
	s.run(t).want(t, rebuilder.Summary{Answered: 1}, "another run")
	s.wantStatements(t, 1)
}

func TestE2EOnceBuildsNothingAgainAfterTheBusWasRestored(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	s.open(t, "1.0")
	// restart starts the bus again on a copy of its streams.
	restart := func(streams string) {
		s.NATS.Shutdown()
		s.Dir = t.TempDir()
		testkit.Check(t, os.CopyFS(s.Dir, os.DirFS(streams)))
		s.RestartNATS(t, &s.Policy)
	}
	old := s.Dir
	restart(old)
	s.run(t).want(t, rebuilder.Summary{Answered: 1}, "this run")
	restart(old)
	s.run(t).want(t, rebuilder.Summary{Answered: 1}, "answered by another run")
	s.wantStatements(t, 1)
}

func TestE2EOnceTwiceAtTheSameTimePublishesOneStatement(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	s.open(t, "1.0")
	// The first run loses its task during the build, as a laptop that is suspended does. Both
	// runs have built and deposited before either publishes.
	var built, deposited sync.WaitGroup
	built.Add(2)
	deposited.Add(2)
	s.backend.onBuild = func(backend.Job, io.Writer) error {
		built.Done()
		built.Wait()
		return nil
	}
	together := func(r *onceRun) {
		done := sync.OnceFunc(deposited.Done)
		r.publish = func(send func() error) error {
			done()
			deposited.Wait()
			return send()
		}
	}
	first, runFirst := s.prepare(t, together, func(r *onceRun) { r.onTask = func(m *bus.TaskMessage) { m.Later(0) } })
	second, runSecond := s.prepare(t, together)
	var runs sync.WaitGroup
	runs.Go(runFirst)
	testkit.Eventually(t, "the first build", func() bool { return s.backend.builds.Load() == 1 })
	runs.Go(runSecond)
	runs.Wait()
	first.want(t, rebuilder.Summary{Answered: 1}, "")
	second.want(t, rebuilder.Summary{Answered: 1}, "")
	if output := first.output + second.output; !strings.Contains(output, "in this run") || !strings.Contains(output, "in another run") {
		t.Errorf("one run must adopt the statement of the other:\n%s", output)
	}
	s.wantStatements(t, 1)
}

// lineWriter is an io.Writer for logs that calls the function with the text of each Write.
type lineWriter func(string)

func (l lineWriter) Write(p []byte) (int, error) {
	l(string(p))
	return len(p), nil
}

func TestE2EOnceWaitsALimitedTimeForATaskThatAnotherRunHolds(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	s.open(t, "1.0")
	var held *bus.TaskMessage
	testkit.Eventually(t, "a task", func() bool {
		held, _ = s.Agents[s.name].TakeTask(t.Context(), s.name)
		return held != nil
	})
	s.run(t, func(r *onceRun) { r.timeout = time.Millisecond }).want(t, rebuilder.Summary{Held: 1}, "")
	s.run(t, func(r *onceRun) {
		r.log = slog.New(slog.NewTextHandler(lineWriter(func(line string) {
			if strings.Contains(line, "waiting for tasks that another run holds") {
				held.Later(0) // as the bus does after bus.AckWait
			}
		}), nil))
	}).want(t, rebuilder.Summary{Answered: 1}, "built in this run")
}

func TestE2EOnceReportsAFaultOnceAndKeepsTheReleaseOpen(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{Rebuilders: 3, Threshold: 3})
	release := s.open(t, "1.0")
	s.backend.onBuild = func(backend.Job, io.Writer) error {
		return backend.Fault(attest.CauseDisk, "free some space", errors.New("no space left"))
	}
	for range 3 {
		s.run(t).want(t, rebuilder.Summary{Failed: 1}, "fault of this machine (disk-full): building: no space left; fix: free some space")
	}
	s.wantStatements(t, 1)
	status := s.Await(t, release, "explained", func(s *harness.Status) bool { return strings.Contains(s.Reason, "free some space") })
	if status.State != bus.StateBuilding {
		t.Fatalf("the release is %s: %s", status.State, status.Reason)
	}

	// What failed before must not keep a new task from its turn.
	var order []string
	s.backend.onBuild = func(job backend.Job, _ io.Writer) error {
		order = append(order, job.Version)
		return nil
	}
	s.open(t, "1.1")
	s.run(t).want(t, rebuilder.Summary{Answered: 2}, "(hello 1.0 amd64): built in this run")
	if fmt.Sprint(order) != "[1.1 1.0]" {
		t.Errorf("built %v", order)
	}
	s.wantStatements(t, 3)
}

func TestE2EOnceBuildsNothingThatWasWithdrawnAndReportsNoFailureForIt(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{Rebuilders: 3, Threshold: 3})
	releases := []attest.Digest{s.open(t, "1.0"), s.open(t, "1.1")}
	s.backend.onBuild = func(job backend.Job, _ io.Writer) error {
		if job.Version != "1.0" {
			t.Errorf("%s is built after it was withdrawn", job.Version)
		}
		for _, release := range releases {
			if _, err := s.PublisherConn.Withdraw(t.Context(), withdrawal(t, release, attest.RoleAdmin, s.Admins[0])); err != nil {
				t.Error(err)
			}
		}
		return backend.Fault(attest.CauseDisk, "free some space", errors.New("no space left"))
	}
	s.run(t).want(t, rebuilder.Summary{Skipped: 2}, "(hello 1.1 amd64): skipped: it was withdrawn or has expired")
	s.wantStatements(t, 0)
}

func TestE2EOnceUploadsTheLogOfAFailedBuildEvenIfOutputsAreRefused(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{Rebuilders: 3, Threshold: 3})
	release := s.open(t, "1.0")
	s.backend.onBuild = func(_ backend.Job, log io.Writer) error {
		fmt.Fprintln(log, "hello.c:1: syntax error")
		return &backend.Failure{Outcome: attest.BuildFailed, Err: errors.New("exit status 1")}
	}
	r := s.run(t, func(r *onceRun) {
		r.offerErr = errors.New("no outputs today")
		r.publish = func(send func() error) error {
			defer s.AwaitState(t, release, bus.StateConflict) // under load this takes longer than a run waits
			return send()
		}
	})
	if !errors.Is(r.err, r.offerErr) || !strings.Contains(r.output, "build-failed in this run") {
		t.Errorf("run ended with %v and %q", r.err, r.output)
	}
	var log []byte
	s.sql(t, `SELECT data FROM reprosign.build_pieces`, &log)
	if !bytes.Contains(log, []byte("syntax error")) {
		t.Errorf("uploaded log: %q", log)
	}
}

func TestE2EOnceTrustsNoDepositButItsOwnAndPrefersItsSpool(t *testing.T) {
	t.Parallel()
	s := newScheduledRebuilder(t, harness.Options{})
	s.open(t, "1.0")
	spool := t.TempDir()
	kept := func(r *onceRun) { r.spool = spool }
	s.run(t, kept, killedBeforePublishing).wantKilled(t)

	// The coordinator presents the deposit as one for another release.
	var sealed []byte
	s.sql(t, `SELECT sealed FROM reprosign.deposits`, &sealed)
	s.open(t, "1.1")
	lying := func(r *onceRun) {
		r.deposit = func(bus.Deposit, func() (bus.Deposited, error)) (bus.Deposited, error) {
			return bus.Deposited{Sealed: sealed}, nil
		}
	}
	r := s.run(t, kept, lying)
	r.want(t, rebuilder.Summary{Answered: 1, Failed: 1}, "(hello 1.1 amd64): not answered: the coordinator has a deposit that this attestation key did not make")
	r.want(t, r.summary, "(hello 1.0 amd64): built in an earlier run")
	s.wantStatements(t, 1)
}
