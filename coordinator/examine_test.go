package coordinator_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// fakeInstallation implements an examiner's dependencies in memory, so that tests can
// simulate minutes with a fake clock.
type fakeInstallation struct {
	coordinator.Reader

	mu       sync.Mutex
	down     string // host of the server that does not respond
	open     []coordinator.Listed
	dissent  []coordinator.LateDissent
	suspects []coordinator.Suspect
	files    []coordinator.Exemption
	names    []coordinator.NameExemption
	indexes  signedIndexes
	reports  map[string]health.Report
	seen     map[string]time.Time
}

func (*fakeInstallation) Findings() []health.Finding                              { return nil }
func (*fakeInstallation) Compare(context.Context, string, []byte) error           { return nil }
func (*fakeInstallation) SignerHealth(context.Context) (bus.Health, error)        { return bus.Health{}, nil }
func (*fakeInstallation) Connected() bool                                         { return true }
func (*fakeInstallation) CheckStreams(context.Context) ([]string, error)          { return nil, nil }
func (*fakeInstallation) PublishFindings(context.Context, []health.Finding) error { return nil }
func (*fakeInstallation) DiskFull() bool                                          { return false }
func (*fakeInstallation) Signing(context.Context) (int, error)                    { return 0, nil }

func (*fakeInstallation) Waits(context.Context, time.Duration) ([]health.Wait, error) {
	return nil, nil
}

func (*fakeInstallation) Counts(context.Context) (map[string]map[bus.State]int, error) {
	return nil, nil
}

func (*fakeInstallation) Paused(context.Context) (int, error)               { return 0, nil }
func (*fakeInstallation) Backlog(context.Context) (backlog.State, error)    { return backlog.State{}, nil }
func (*fakeInstallation) Queues(context.Context) ([]backlog.Summary, error) { return nil, nil }

func (*fakeInstallation) Queued(context.Context, backlog.Filter, int) ([]backlog.Request, error) {
	return nil, nil
}

func (*fakeInstallation) Unsignable(context.Context, int) (coordinator.Stuck, error) {
	return coordinator.Stuck{}, nil
}

func (*fakeInstallation) VotesOf(context.Context, []attest.Digest, ...string) (map[attest.Digest][]coordinator.VoteView, error) {
	return map[attest.Digest][]coordinator.VoteView{{}: {{Rebuilder: "rebuilder-1"}, {Rebuilder: "rebuilder-2", View: policy.ViewPending}}}, nil
}

func (s *fakeInstallation) NextDeadlines(context.Context, int) ([]coordinator.Listed, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open, nil
}

func (s *fakeInstallation) Work(context.Context) (map[string]coordinator.WorkView, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	work := map[string]coordinator.WorkView{}
	for name, at := range s.seen {
		work[name] = coordinator.WorkView{Agents: []coordinator.AgentView{{Seen: attest.At(at)}}}
	}
	return work, nil
}

func (s *fakeInstallation) NoteReport(_ context.Context, r health.Report) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reports[r.Name] = r
	s.seen[r.Name] = time.Now()
	return nil
}

func (s *fakeInstallation) Reports(context.Context) ([]health.Report, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.Collect(maps.Values(s.reports))
	for i, r := range all {
		all[i].Age = time.Since(s.seen[r.Name])
	}
	return all, nil
}

// cluster simulates the bus servers or the database servers of a fakeInstallation.
type cluster struct {
	*fakeInstallation
	unusedStore

	hosts []string
}

// unusedStore supplies the methods of a store that an examiner does not call. They lie one
// level deeper than those of a fakeInstallation, which therefore take precedence.
type unusedStore struct{ coordinator.Store }

func (cluster) VotesOf(context.Context, []int64) ([]bus.DecidedVotes, error) { return nil, nil }

func (c cluster) Servers(ctx context.Context) []health.Server {
	return health.Probe(ctx, c.hosts, func(ctx context.Context, host string) health.Server {
		c.mu.Lock()
		down := c.down
		c.mu.Unlock()
		if host == down {
			<-ctx.Done()
			return health.Server{Host: host, Err: errors.New(host + " is silent")}
		}
		return health.Server{Host: host, Primary: host == "db1.internal", Unconfirmed: host == "db1.internal" && down == "db2.internal"}
	})
}

// installationFault describes a fault of one party, and the findings that the examiner must
// report for it.
type installationFault struct {
	party string
	// The reports of parties whose names begin with silentPrefix are lost for the first
	// silentSeconds seconds.
	silentPrefix  string
	silentSeconds int
	reported      []health.Finding // findings that party reports itself
	open          []coordinator.Listed
	within        int // seconds within which party must be blamed
	worst         health.Level
}

// advanceSecond simulates second n of fault f: it records the reports of the parties that
// are not silent, and sleeps for a second.
func (s *fakeInstallation) advanceSecond(t *testing.T, f installationFault, n int) {
	s.mu.Lock()
	s.down = f.party
	s.open = f.open
	s.mu.Unlock()
	for _, name := range []string{"coordinator-2", "signer", "signer-2", "rebuilder-1", "rebuilder-2", "rebuilder-3"} {
		role, _, _ := strings.Cut(name, "-")
		r := health.Report{Role: health.Role(role), Name: name}
		if name == f.party {
			r.Findings = f.reported
		}
		if n >= f.silentSeconds || !strings.HasPrefix(name, f.silentPrefix) {
			testkit.Check(t, s.NoteReport(t.Context(), r))
		}
	}
	testkit.Check(t, retry.Sleep(t.Context(), time.Second))
}

func newFakeInstallation(t *testing.T, changes ...func(*policy.Policy)) (*fakeInstallation, *coordinator.Examiner) {
	second := func(role string) policy.Party {
		return policy.Party{Key: evidencetest.P256Key(t, role, role+"-2").VerifierKey, NATS: evidencetest.NATSUser("second " + role)}
	}
	w := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Coordinators = append(p.Coordinators, second("coordinator"))
		p.Signers = append(p.Signers, second("signer"))
		for _, change := range changes {
			change(p)
		}
	}})
	testkit.Check(t, retry.Sleep(t.Context(), time.Until(evidencetest.Issued.Time())))
	s := &fakeInstallation{reports: map[string]health.Report{}, seen: map[string]time.Time{}}
	return s, coordinator.NewExaminer(coordinator.ExaminerConfig{
		Trust: testkit.Must(policy.Pin(w.Envelope)), Key: w.Coordinator.VerifierKey, Sequencer: s, Reader: s,
		Bus: cluster{fakeInstallation: s, hosts: []string{"bus1.internal", "bus2.internal", "bus3.internal"}}, Store: cluster{fakeInstallation: s, hosts: []string{"db1.internal", "db2.internal"}},
	})
}

// blamedParties returns the parties named in findings of level Warning or worse, sorted and
// separated by spaces.
func blamedParties(findings []health.Finding) string {
	parties := map[string]bool{}
	for _, f := range findings {
		if f.Party != "" && f.Level.AtLeast(health.Warning) {
			parties[f.Party] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(parties)), " ")
}

func TestTheFaultyPartyIsNamedAndNoOther(t *testing.T) {
	t.Parallel()
	const lasting = 70
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t)
		stop := testkit.Background(t, e.Run)
		defer stop()
		public := e.Answering(nil).(bus.HealthAPI)
		for _, f := range []installationFault{
			{worst: health.OK},
			{party: "bus2.internal", silentSeconds: 30, within: 15, worst: health.Problem},
			{party: "db1.internal", silentSeconds: lasting, within: 15, worst: health.Stopped},
			{party: "db2.internal", silentSeconds: lasting, within: 15, worst: health.Stopped},
			{party: "coordinator-2", silentPrefix: "coordinator-2", silentSeconds: lasting, within: 30, worst: health.Problem},
			{party: "signer-2", silentPrefix: "signer-2", silentSeconds: lasting, within: 30, worst: health.Problem},
			{party: "signer", reported: []health.Finding{{Level: health.Stopped, Topic: health.Device}}, within: 1, worst: health.Problem},
			{party: "rebuilder-1", silentPrefix: "rebuilder-1", silentSeconds: lasting, within: 30, worst: health.Warning},
			{party: "rebuilder-2", open: []coordinator.Listed{{}}, within: 65, worst: health.Warning},
		} {
			for n := range lasting {
				s.advanceSecond(t, f, n)
				if got := blamedParties(e.Findings(t.Context())); got != f.party && (got != "" || n >= f.within) {
					t.Fatalf("second %d of the fault of %q: %q is blamed", n, f.party, got)
				}
			}
			if told := public.Health(t.Context(), bus.HealthRequest{}).Findings; health.Worst(told) != f.worst || strings.Contains(fmt.Sprint(told), ".internal") {
				t.Errorf("fault of %q: want %s and no host, got %+v", f.party, f.worst, told)
			}
			for range 15 {
				s.advanceSecond(t, installationFault{}, 0)
			}
			if found := e.Findings(t.Context()); health.Worst(found) != health.OK {
				t.Fatalf("after the fault of %q: %+v", f.party, found)
			}
		}
		stranger := bus.Identity{Role: bus.RoleSigner, Name: "signer-3"}
		if e.Answering(nil).(bus.ReportAPI).Report(t.Context(), stranger, bus.Report{}) == nil {
			t.Error("the report of a party that the policy lacks is stored")
		}
	})
}

// busWithSigner is a bus on which a signer answers only while it runs.
type busWithSigner struct {
	cluster

	runs bool
}

func (b *busWithSigner) SignerHealth(context.Context) (bus.Health, error) {
	if !b.runs {
		return bus.Health{}, errors.New("no responders")
	}
	return bus.Health{}, nil
}

// startExaminer returns the bus of a new examiner, and a function that reports whether it raises an alarm about the signer.
func startExaminer(t *testing.T) (b *busWithSigner, alarms func() bool) {
	t.Helper()
	s := &fakeInstallation{reports: map[string]health.Report{}, seen: map[string]time.Time{}}
	w := evidencetest.New(t, evidencetest.Options{})
	b = &busWithSigner{cluster: cluster{fakeInstallation: s}}
	e := coordinator.NewExaminer(coordinator.ExaminerConfig{
		Trust: testkit.Must(policy.Pin(w.Envelope)), Key: w.Coordinator.VerifierKey, Sequencer: s, Reader: s, Bus: b, Store: cluster{fakeInstallation: s},
	})
	return b, func() bool {
		return slices.ContainsFunc(e.Findings(t.Context()), func(f health.Finding) bool {
			return f.Topic == health.Signer && f.Level.AtLeast(health.Warning)
		})
	}
}

func TestASignerHasTimeToConnectAfterTheCoordinatorStarts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, alarms := startExaminer(t)
		if alarms() {
			t.Error("there is an alarm just after the start")
		}
		<-time.After(health.SilentAfter) // synctest simulates the clock.
		if !alarms() {
			t.Error("there is no alarm about a signer that never came")
		}
	})
}

func TestASignerThatStopsSoonAfterTheStartIsReportedAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, alarms := startExaminer(t)
		b.runs = true
		if alarms() {
			t.Error("there is an alarm about a signer that answers")
		}
		b.runs = false
		<-time.After(time.Second) // synctest simulates the clock.
		if !alarms() {
			t.Error("there is no alarm")
		}
	})
}

// The program serves the examiner's wrapper, whereas most tests serve the API itself.
func TestTheExaminerHidesNoFunctionOfTheAPI(t *testing.T) {
	t.Parallel()
	c := new(coordinator.Coordinator)
	served := reflect.TypeOf(new(coordinator.Examiner).Answering(c.API()))
	for method := range reflect.TypeOf(c.API()).Methods() {
		if _, inherited := reflect.TypeFor[*coordinator.Coordinator]().MethodByName(method.Name); inherited {
			continue
		}
		if _, ok := served.MethodByName(method.Name); !ok {
			t.Errorf("the program does not serve %s; add its interface to bus.Coordinator", method.Name)
		}
	}
}

// latelyFull is a database that has refused a write for lack of space a moment ago.
type latelyFull struct{ cluster }

func (latelyFull) DiskFull() bool { return true }

func TestADiskThatTheCoordinatorCanMeasureIsNotCalledFullAfterSpaceWasFreed(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	calledFull := func(directories map[string]string) bool {
		s := &fakeInstallation{}
		e := coordinator.NewExaminer(coordinator.ExaminerConfig{
			Trust: testkit.Must(policy.Pin(w.Envelope)), Key: w.Coordinator.VerifierKey, Sequencer: s, Reader: s,
			Bus: cluster{fakeInstallation: s}, Store: latelyFull{cluster{fakeInstallation: s}}, Directories: directories,
		})
		return slices.ContainsFunc(e.Findings(t.Context()), func(f health.Finding) bool { return f.Topic == health.Disk && f.Level == health.Stopped })
	}
	if calledFull(map[string]string{health.DatabaseDisk: t.TempDir()}) {
		t.Error("the disk of a private database is called full, although it has space")
	}
	if !calledFull(nil) {
		t.Error("the full disk of a separate database is not reported")
	}
}
