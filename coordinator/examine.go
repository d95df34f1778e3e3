package coordinator

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// ExaminerConfig holds the dependencies and settings of an [Examiner].
type ExaminerConfig struct {
	// Trust is the chain of policies, to which the [Coordinator] adds new ones.
	Trust *policy.Chain
	Key   attest.VerifierKey // this coordinator's key in the policy
	// identifies this process in its reports
	Instance  health.Instance
	Sequencer interface {
		Findings() []health.Finding
		// Compare checks the signed checkpoint note, which came from who, against the
		// database. It halts the log if the checkpoint proves that the database is an old
		// copy.
		Compare(ctx context.Context, who string, note []byte) error
	}
	Bus interface {
		SignerHealth(ctx context.Context) (bus.Health, error)
		Connected() bool
		CheckStreams(ctx context.Context) (behind []string, err error)
		Servers(ctx context.Context) []health.Server
	}
	Reader Reader
	Store  Store
	// Directories maps a description of stored data to its directory. The examiner reports
	// when the disk of one of them fills up.
	Directories map[string]string
	Log         *slog.Logger // nil discards
}

// Examiner collects health findings about the whole installation (the coordinators,
// signers, rebuilders and their servers): current problems, and things that expire soon. It
// is safe for concurrent use.
type Examiner struct {
	config ExaminerConfig
	// others runs examineOthers and caches its result.
	others  *health.Recent
	servers *servers

	// Only examineOthers and its callees use the following fields.
	signerSeen      bool                      // a signer has replied since the examiner was created
	lastSignerReply time.Time                 // initially when the examiner was created
	signerFindings  []health.Finding          // from the signer's last reply
	lastStreamsOK   time.Time                 // initially when the examiner was created
	lastReportsRead time.Time                 // time of the last call of readReports
	idle            map[pendingVote]time.Time // since when the rebuilder has been idle while its vote is pending

	searches map[attest.Digest]*stoppedSearch // searches for withdrawn files and revoked certificates in signed indexes, keyed by the digest of the index's decision
	listings map[attest.Digest]*listing       // the packages of signed indexes, keyed like searches
}

// NewExaminer returns an examiner. Call [Examiner.Run] as long as it is used.
func NewExaminer(c ExaminerConfig) *Examiner {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	now := time.Now()
	e := &Examiner{config: c, servers: &servers{interrupted: now}, lastSignerReply: now, lastStreamsOK: now}
	e.others = health.NewRecent(e.examineOthers)
	return e
}

// Findings returns the findings about the whole installation. If other processes are slow
// to reply, it uses their previous findings instead of waiting. A problem that stops this
// coordinator has the level [health.Stopped], even if another replica works.
func (e *Examiner) Findings(ctx context.Context) []health.Finding {
	others := e.others.Findings(ctx) // first, since the signer's checkpoint can halt the log
	return health.Merge(e.ownFindings(), others)
}

// publicFindings returns the findings for other parties and the dashboard, without details.
// Those readers do not care which replica works, so a stopped coordinator is only a
// [health.Problem] while another replica works.
func (e *Examiner) publicFindings(ctx context.Context) []health.Finding {
	findings := e.Findings(ctx)
	if health.ReplicaWorks(findings, health.RoleCoordinator) {
		health.Tolerate(findings, health.RoleCoordinator)
	}
	return health.WithoutDetails(findings)
}

// ownFindings returns the findings that need no request to another process.
func (e *Examiner) ownFindings() []health.Finding {
	newest := e.config.Trust.Newest()
	findings := slices.Concat(
		health.OfPolicy(&newest.Policy, time.Now()), health.OfOwnKey("coordinator", e.config.Key, newest.CoordinatorKey),
		e.config.Sequencer.Findings(), e.busFindings(), e.databaseFindings(),
	)
	for what, dir := range e.config.Directories {
		findings = append(findings, health.OfDisk(what, dir))
	}
	// If the coordinator runs the database itself, the loop above has just measured its
	// disk, which is more current than an earlier failed transaction.
	if !e.hasPrivateDatabase() && e.config.Store.DiskFull() {
		findings = append(findings, health.FullDisk(health.DatabaseDisk, "PostgreSQL has said so within the last minute; if you have freed space, this finding ends by itself"))
	}
	return findings
}

// examineOthers returns the findings that need requests to the bus, the database or the
// signer. It examines the streams, the parties and the work concurrently, so that a hanging
// request for one of them does not make the others time out.
func (e *Examiner) examineOthers(ctx context.Context) []health.Finding {
	var streams, parties []health.Finding
	var wg sync.WaitGroup
	wg.Go(func() { streams = e.examineStreams(ctx) })
	reports := e.readReports(ctx)
	wg.Go(func() { parties = e.examineParties(ctx, reports) })
	work, err := e.examineWork(ctx, reports)
	if err != nil {
		work = []health.Finding{{
			Level: health.Problem, Topic: health.Releases, Text: "releases and rebuilders cannot be read from the database", Detail: err.Error(),
			Advice: "if PostgreSQL reports an invalid page or a missing file, restore a backup (docs/operate/backup.md)",
		}}
	}
	wg.Wait()
	return slices.Concat(streams, parties, work)
}

// compareCheckpoint passes checkpoint to the sequencer, which halts the log if the
// checkpoint shows that the database is an old copy. who names the party that reported it.
// An empty checkpoint is ignored.
func (e *Examiner) compareCheckpoint(ctx context.Context, who string, checkpoint []byte) {
	if len(checkpoint) == 0 {
		return
	}
	if err := e.config.Sequencer.Compare(ctx, who, checkpoint); err != nil {
		e.config.Log.DebugContext(ctx, "comparing a checkpoint with the database failed", slog.Any("reason", err))
	}
}

// Run examines the servers, reports to the other coordinators and keeps the dashboard's findings up
// to date, until ctx ends.
func (e *Examiner) Run(ctx context.Context) error {
	var published []health.Finding
	var wg sync.WaitGroup
	// Each step has its own goroutine, so that an unresponsive server cannot delay this
	// coordinator's report and make it look dead.
	for _, step := range []func(){
		func() { e.servers.setBus(e.config.Bus.Servers(ctx)) },
		func() { e.servers.setDatabase(e.config.Store.Servers(ctx)) },
		func() { e.report(ctx) },
		func() { published = e.publish(ctx, published) },
	} {
		wg.Go(func() {
			step()
			for retry.Sleep(ctx, health.ReportPause) == nil {
				step()
			}
		})
	}
	wg.Wait()
	return ctx.Err()
}

// report stores this coordinator's health report, from which the other coordinators learn
// that it runs and which problems it has.
func (e *Examiner) report(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, health.ReportPause)
	defer cancel()
	own := slices.DeleteFunc(e.ownFindings(), func(f health.Finding) bool {
		// Keep only the findings about the coordinator's own role, and leave out
		// transient ones. If the report gets stored, the database works again, and
		// whatever failed because of it will soon recover.
		transient := f.Topic == health.Database || f.Topic == health.Coordinator && e.servers.wereInterrupted()
		return f.Role != health.RoleCoordinator || transient
	})
	r := health.Report{Role: health.RoleCoordinator, Name: e.config.Key.Name(), Instance: e.config.Instance, Findings: health.WithoutDetails(own)}
	if err := e.config.Store.NoteReport(ctx, r); err != nil {
		e.config.Log.DebugContext(ctx, "storing the coordinator's report failed", slog.Any("reason", err))
	}
}

// publish stores and returns the findings for the dashboard. It logs those that are not in
// previous, the result of the last call.
func (e *Examiner) publish(ctx context.Context, previous []health.Finding) []health.Finding {
	ctx, cancel := context.WithTimeout(ctx, health.ReportPause)
	defer cancel()
	public := slices.DeleteFunc(e.publicFindings(ctx), func(f health.Finding) bool { return !f.ForDashboard() })
	for _, f := range public {
		if !slices.Contains(previous, f) {
			e.config.Log.WarnContext(ctx, "the installation needs attention", slog.String("finding", f.Text), slog.String("advice", f.Advice))
		}
	}
	if err := e.config.Store.PublishFindings(ctx, public); err != nil {
		e.config.Log.DebugContext(ctx, "storing the findings for the dashboard failed", slog.Any("reason", err))
	}
	return public
}

// Answering returns api extended with handlers for [bus.Conn.Health] and [bus.Conn.Report].
func (e *Examiner) Answering(api bus.Coordinator) bus.Coordinator { return examined{api, e} }

// examined is the coordinator's API with the handlers that [Examiner.Answering] adds.
type examined struct {
	bus.Coordinator

	examiner *Examiner
}

var (
	_ bus.HealthAPI = examined{}
	_ bus.ReportAPI = examined{}
)

// Health implements [bus.HealthAPI].
func (x examined) Health(ctx context.Context, q bus.HealthRequest) bus.Health {
	x.examiner.compareCheckpoint(ctx, "a rebuilder", q.Checkpoint)
	return bus.Health{Findings: x.examiner.publicFindings(ctx)}
}

// Report implements [bus.ReportAPI].
func (x examined) Report(ctx context.Context, from bus.Identity, r bus.Report) *bus.Error {
	e := x.examiner
	role := health.Role(from.Role)
	if !slices.Contains(namesOf(&e.config.Trust.Newest().Policy, role), from.Name) {
		return bus.Errorf(bus.KindDenied, "the policy does not name %s", from)
	}
	// A report that is stored late would make its sender look alive at that later time.
	ctx, cancel := context.WithTimeout(ctx, health.ReportPause)
	defer cancel()
	e.compareCheckpoint(ctx, "the "+string(role), r.Checkpoint)
	err := e.config.Store.NoteReport(ctx, health.Report{Role: role, Name: from.Name, Instance: r.Instance, Findings: health.WithoutDetails(r.Findings)})
	if err != nil {
		e.config.Log.DebugContext(ctx, "storing a report failed", slog.Any("reason", err))
		return bus.Errorf(bus.KindUnavailable, "the report could not be stored; try again")
	}
	return nil
}
