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
	"github.com/reprosign/reprosign/internal/repo/served"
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
	return health.Merge(e.ownFindings(), e.withCurrentHosts(ctx, others))
}

// publicFindings returns the findings for other parties and the dashboard, without details.
// Those readers do not care which replica works, so a stopped coordinator is only a
// [health.Problem] while another replica works.
func (e *Examiner) publicFindings(ctx context.Context) []health.Finding {
	findings := e.Findings(ctx)
	if health.ReplicaWorks(findings, health.RoleCoordinator) {
		health.Tolerate(findings, health.RoleCoordinator)
	}
	return health.WithoutDetails(served.WithoutAddresses(findings))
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

// busGrace is how long the bus's streams may be unavailable before that is reported. The
// bus may be restarting for a new policy, or electing a leader.
const busGrace = 15 * time.Second

// servers holds the last known state of the bus and database servers.
type servers struct {
	mu       sync.Mutex
	bus      []health.Server
	database []health.Server
	// interrupted is the last time at which an outage may have kept other parties' reports
	// from arriving.
	interrupted time.Time
}

func (s *servers) markInterrupted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupted = time.Now()
}

// wereInterrupted reports whether the last outage is so recent that it may explain a
// missing report.
func (s *servers) wereInterrupted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.interrupted) < health.SilentAfter
}

// setBus records the state of the bus servers. found must list them in the same order in
// every call.
func (s *servers) setBus(found []health.Server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, before := range s.bus {
		if before.Works() && !found[i].Works() { // its clients must reconnect to another server
			s.interrupted = time.Now()
		}
	}
	s.bus = found
}

// setDatabase records the state of the database servers. The lack of a primary that can
// confirm commits counts as an outage.
func (s *servers) setDatabase(found []health.Server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.ContainsFunc(found, func(s health.Server) bool { return s.Primary && !s.Unconfirmed }) {
		s.interrupted = time.Now()
	}
	s.database = found
}

func (e *Examiner) busFindings() []health.Finding {
	e.servers.mu.Lock()
	defer e.servers.mu.Unlock()
	return health.OfBus(e.servers.bus, e.config.Bus.Connected(), e.config.Key.Name(), time.Now())
}

func (e *Examiner) databaseFindings() []health.Finding {
	e.servers.mu.Lock()
	defer e.servers.mu.Unlock()
	if e.hasPrivateDatabase() {
		return health.OfPrivateDatabase(e.servers.database, e.config.Key.Name(), time.Now())
	}
	return health.OfDatabase(e.servers.database, e.config.Key.Name(), time.Now())
}

// hasPrivateDatabase reports whether the coordinator runs the database itself, on a disk that it can see.
func (e *Examiner) hasPrivateDatabase() bool { return e.config.Directories[health.DatabaseDisk] != "" }

// examineStreams reports if the bus cannot store messages, or if a server's copy of the
// streams (the bus's stored tasks and votes) is behind. It records a failed check as an
// outage in e.servers.
func (e *Examiner) examineStreams(ctx context.Context) []health.Finding {
	behind, err := e.config.Bus.CheckStreams(ctx)
	bus := e.busFindings()
	if err != nil {
		e.servers.markInterrupted()
		// Report nothing during busGrace, or if a finding about the bus servers is
		// already as severe.
		if time.Since(e.lastStreamsOK) < busGrace || health.Worst(bus) == health.Stopped {
			return nil
		}
		return []health.Finding{{
			Level: health.Stopped, Topic: health.Bus, Name: "streams", Text: "the bus cannot store tasks and votes", Detail: err.Error(),
			Advice: "start a majority of its servers, and restart any server whose disk was full; lost streams then come back by themselves",
		}}
	}
	e.lastStreamsOK = time.Now()
	// Report nothing if no server is behind, if a finding about the bus servers is
	// already as severe, or after a recent outage.
	if len(behind) == 0 || health.Worst(bus).AtLeast(health.Problem) || e.servers.wereInterrupted() {
		return nil
	}
	return []health.Finding{{
		Level: health.Problem, Topic: health.Bus, Name: "streams", Role: health.RoleBus, Party: behind[0], Detail: behind[0],
		Text: "a server of the bus does not keep its copy of the streams", Advice: "check its disk, and its connections to the other servers",
	}}
}

// signerGrace is how long the coordinator stays ready while no signer replies. The delay
// allows for restarts of the signer, and for scripts that start the signer only when the
// coordinator is ready.
const signerGrace = time.Minute

// namesOf returns the names of the monitors, coordinators or signers in p, depending on
// role. It returns nil for other roles.
func namesOf(p *policy.Policy, role health.Role) (names []string) {
	if role == health.RoleMonitor {
		for _, m := range p.Monitors {
			names = append(names, m.Name)
		}
	}
	parties := map[health.Role][]policy.Party{health.RoleCoordinator: p.Coordinators, health.RoleSigner: p.Signers}
	for _, party := range parties[role] {
		names = append(names, party.Key.Name())
	}
	return names
}

// readReports returns the health reports that other processes store periodically. If the
// database fails, the result is marked as Unknown; that failure has its own finding. The
// result is marked as Interrupted if a recent outage may explain a missing report.
func (e *Examiner) readReports(ctx context.Context) health.Reports {
	ctx, cancel := context.WithTimeout(ctx, health.ProbeTimeout)
	defer cancel()
	all, err := e.config.Store.Reports(ctx)
	// After a long gap since the last call, this process was probably suspended, and other
	// parties' reports may not have been stored meanwhile.
	suspended := time.Since(e.lastReportsRead) > health.SilentAfter-health.ReportPause
	if err != nil || suspended {
		e.servers.markInterrupted()
	}
	e.lastReportsRead = time.Now()
	return health.Reports{All: all, Interrupted: e.servers.wereInterrupted(), Unknown: err != nil}
}

// examineParties reports on monitors, coordinators and signers.
func (e *Examiner) examineParties(ctx context.Context, reports health.Reports) []health.Finding {
	p := &e.config.Trust.Newest().Policy
	findings := reports.OfReplicas(health.RoleMonitor, namesOf(p, health.RoleMonitor))
	if names := namesOf(p, health.RoleCoordinator); reports.Replicated(health.RoleCoordinator, names) {
		findings = append(findings, reports.OfReplicas(health.RoleCoordinator, names)...)
	}
	return append(findings, e.examineSigners(ctx, reports, namesOf(p, health.RoleSigner))...)
}

// examineSigners returns the findings about the signers in names. If there is one signer
// process, it queries that process directly. If there are several, it uses their stored
// reports, and queries only if none of these is current.
func (e *Examiner) examineSigners(ctx context.Context, reports health.Reports, names []string) []health.Finding {
	switch {
	case len(names) == 0:
		return []health.Finding{{
			Level: e.noSignerLevel(), Topic: health.Signer, Text: "the policy has no signer yet",
			Advice: "take invitations/signer.json to the signer's machine, and run `reprosign join signer.json --role signer --name NAME --user-id TEXT --hsm URL` there; " +
				"an admin adds its request with `reprosign policy edit --add FILE`",
		}}
	case !reports.Replicated(health.RoleSigner, names): // a direct reply is newer than the stored report
		findings, answered := e.querySigner(ctx)
		// After a recent outage, the silence may not be the signer's fault, so do not blame
		// it by name.
		if !answered && reports.Interrupted {
			return findings
		}
		return health.Attribute(findings, health.RoleSigner, names[0])
	case reports.Unknown: // without the database, a signer would only report that it cannot read the log
		return nil
	case len(reports.Current(health.RoleSigner, names...)) == 0: // the reports may not have arrived yet
		findings, _ := e.querySigner(ctx)
		return slices.Concat(findings, reports.OfReplicas(health.RoleSigner, names))
	}
	// There are several signer processes, and a current report counts as a reply.
	e.recordSignerReply()
	return reports.OfReplicas(health.RoleSigner, names)
}

// noSignerLevel returns the severity of having no signer, which rises after signerGrace.
func (e *Examiner) noSignerLevel() health.Level {
	if time.Since(e.lastSignerReply) > signerGrace {
		return health.Stopped
	}
	return health.Problem
}

// awaitsFirstReply reports whether the coordinator has just started and no signer has
// replied yet. If the coordinator runs the bus, a signer can connect only after it has
// started, so the first requests normally go unanswered.
func (e *Examiner) awaitsFirstReply() bool {
	return !e.signerSeen && time.Since(e.lastSignerReply) < health.SilentAfter
}

func (e *Examiner) recordSignerReply() {
	e.signerSeen = true
	e.lastSignerReply = time.Now()
}

// querySigner requests the health findings of whichever signer replies. If none replies,
// answered is false, and findings has the expiry warnings from the last reply and, if the
// bus is connected, a finding about the missing signer.
func (e *Examiner) querySigner(ctx context.Context) (findings []health.Finding, answered bool) {
	h, err := e.config.Bus.SignerHealth(ctx)
	if err != nil {
		// Keep the expiry warnings, because certificates expire whether or not their signer
		// replies.
		findings = slices.DeleteFunc(slices.Clone(e.signerFindings), func(f health.Finding) bool { return f.Ends.IsZero() })
		if !e.config.Bus.Connected() {
			return findings, false // the request never reached the signer
		}
		if e.awaitsFirstReply() {
			return append(findings, health.Finding{
				Level: health.Note, Topic: health.Signer, Text: "the coordinator has just started, and waits for a signer to connect",
			}), false
		}
		return append(findings, health.Finding{
			Level: e.noSignerLevel(), Topic: health.Signer, Text: "no signer answers", Detail: err.Error(),
			Advice: "start the signer; if it runs, `reprosign doctor` on its machine says what it waits for",
		}), false
	}
	e.compareCheckpoint(ctx, "the signer", h.Checkpoint)
	e.recordSignerReply()
	// Drop the signer's findings about the policy. The coordinator gets a new policy first,
	// and checks it itself.
	e.signerFindings = slices.DeleteFunc(h.Findings, health.Finding.FromPolicy)
	return e.signerFindings, true
}
