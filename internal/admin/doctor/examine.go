package doctor

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// Options configure [Examine].
type Options struct {
	// Dir is the directory with the settings of this machine's processes; empty if it has none.
	Dir string
	// Further lists the places of the rebuilders that this machine runs for other
	// installations.
	Further []setup.Place
	// Run is the shell command that starts the processes if systemd does not manage them.
	// It is used in advice.
	Run string
	// Connect, if not nil, connects to the bus with the user's own settings. It is used if
	// no process on this machine has bus credentials that doctor can use.
	Connect func(context.Context) (*bus.Conn, error)
	// Trust is the path of the user's trust file, or empty. It is used only if Dir is
	// empty.
	Trust string
}

// Examine checks the installations that o names, and returns their findings: healthy parts,
// faults and upcoming expiries. The findings of each installation are sorted by topic. It
// returns an error if there is nothing to examine, or if o.Dir cannot be read or contains
// no installation.
func Examine(ctx context.Context, o Options) ([]health.Finding, error) {
	o.adoptProxy()
	further := make([][]health.Finding, len(o.Further))
	var all sync.WaitGroup
	for i, place := range o.Further {
		all.Go(func() { further[i] = examineFurther(ctx, place) })
	}
	findings, err := examineOne(ctx, o)
	all.Wait()
	return append(findings, slices.Concat(further...)...), err
}

// examineFurther examines the rebuilder at place, and prefixes each finding with the name
// of its instance.
func examineFurther(ctx context.Context, place setup.Place) []health.Finding {
	findings, err := examineOne(ctx, Options{Dir: place.Public("")})
	if err != nil {
		findings = []health.Finding{{Level: health.Problem, Topic: health.Process, Name: rebuilder, Text: "the configuration cannot be read", Detail: err.Error()}}
	}
	for i, f := range findings {
		findings[i].Name = place.Instance + "/" + f.Name
		findings[i].Text = place.Instance + ": " + f.Text
	}
	return findings
}

// examineOne examines the installation in o.Dir or, if that is empty, the user's own
// connection and trust file. It returns nothing if o names only further rebuilders.
func examineOne(ctx context.Context, o Options) ([]health.Finding, error) {
	if o.Dir == "" && o.Connect == nil && len(o.Further) > 0 {
		return nil, nil
	}
	if o.Dir == "" {
		return examineClient(ctx, o)
	}
	in, err := readInstallation(o.Dir)
	if err != nil {
		return nil, err
	}
	if len(in.parts) == 0 {
		return nil, failure.Usagef("%s contains %w: it has no configuration file such as coordinator.toml or rebuilder.toml", o.Dir, setup.ErrNoInstallation)
	}
	return in.examineAll(ctx, o), nil
}

// examineAll collects the findings of the local processes, of a remote coordinator where
// needed, and of the files, and merges them.
func (in installation) examineAll(ctx context.Context, o Options) []health.Finding {
	findings, answers := in.examineProcesses(ctx, o.Run)
	// remote holds the findings of a query over the bus, which is made only if no local
	// coordinator can report.
	var remote []health.Finding
	switch p, isLocal := in.find(coordinator); {
	case !isLocal:
		remote = in.queryRemote(ctx, o.Connect)
		in.allowForSchedule(findings, remote)
	case p.nats.URL != "" && isStopped(findings, health.RoleCoordinator):
		// A separate bus may have other coordinators, and only they know whether signing
		// goes on. So downgrade the stopped local coordinator to a problem, and ask them.
		health.Tolerate(findings, health.RoleCoordinator)
		remote = in.queryRemote(ctx, o.Connect)
	}
	findings = in.explainDatabase(append(findings, remote...))
	// Do not examine the leftover files of a signer that now runs on another machine.
	if in.signerHasMoved(answers, findings) {
		in, findings = in.withoutSigner(findings)
	}
	now := time.Now()
	findings = slices.Concat(in.examineDevice(ctx, now), in.examinePostgres(ctx, answers), findings, in.examineFiles(findings, now))
	// Downgrade a stopped signer to a problem if another signer works, or if no coordinator
	// was reached, so that it is unknown whether another one works.
	noCoordinatorReached := len(remote) > 0 && !hasTopic(remote, health.Coordinator)
	if health.ReplicaWorks(findings, health.RoleSigner) || noCoordinatorReached {
		health.Tolerate(findings, health.RoleSigner)
	}
	return health.Merge(health.CompareRPMSignatures(findings))
}

// examinePostgres reports a coordinator that cannot start because the PostgreSQL programs
// for its own (private) database are missing. Such a coordinator exits at once, so it
// cannot report this itself.
func (in installation) examinePostgres(ctx context.Context, answers []answer) []health.Finding {
	p, isLocal := in.find(coordinator)
	started := slices.ContainsFunc(answers, func(a answer) bool { return a.name == p.name && a.state.Started })
	// Skip the check if there is no local coordinator, or if it has started. Also skip it if
	// the coordinator has no private database: it lacks a state directory, or a DSN names
	// another server.
	if !isLocal || started || p.coordinator.State == "" || p.coordinator.Database.DSN != "" {
		return nil
	}
	dir := filepath.Join(p.coordinator.State, "postgresql")
	// Without a cluster, the coordinator may use another server, whose address is in a file.
	if !osfile.NameExists(filepath.Join(dir, "data")) {
		return nil
	}
	err := postgres.CheckClusterPrograms(ctx, dir)
	if !errors.Is(err, postgres.ErrNoPostgres) {
		return nil
	}
	return []health.Finding{{
		Level: health.Stopped, Topic: health.Database, Name: "programs", Text: "the private database cannot start",
		Advice: strings.Join(strings.Fields(strings.ReplaceAll(err.Error(), "\n", "; ")), " "),
	}}
}

// isStopped reports whether findings contains a Stopped finding for role.
func isStopped(findings []health.Finding, role health.Role) bool {
	return slices.ContainsFunc(findings, func(f health.Finding) bool { return f.Role == role && f.Level == health.Stopped })
}

// errNothingToExamine returns the usage error for a call with neither an installation nor a
// bus configuration. Its advice lists the installations directly below the current
// directory, because operators choose their own name for the directory in which they join.
func errNothingToExamine() error {
	err := failure.Usagef("found neither an installation nor a configuration for the bus")
	nearby, _ := filepath.Glob(filepath.Join("*", setup.ProcessesFile)) // The pattern is valid.
	if len(nearby) == 0 {
		return failure.Advise(err, "name the directory of the installation, or pass your configuration file with --config")
	}
	for _, file := range slices.Backward(nearby) { // The outermost advice is printed first.
		err = failure.Advise(err, "there is an installation nearby; run: reprosign doctor %s", words.Shell("./"+filepath.Dir(file)))
	}
	return err
}

// examineClient examines a machine without an installation: it queries a coordinator and
// checks the user's trust file.
func examineClient(ctx context.Context, o Options) ([]health.Finding, error) {
	if o.Connect == nil {
		return nil, errNothingToExamine()
	}
	findings := queryCoordinator(ctx, o.Connect)
	if o.Trust != "" && !osfile.NameExists(o.Trust) {
		findings = append(findings, health.Finding{
			Level: health.Problem, Topic: health.Policy, Name: o.Trust, Text: "the trust file is missing", Detail: o.Trust, Advice: setup.NewTrustFileAdvice(o.Trust),
		})
	}
	// If no coordinator has reported on the policy, check the policy in the trust file.
	if o.Trust != "" && !hasTopic(findings, health.Policy) {
		if trust, err := config.LoadPolicy(o.Trust); err == nil { // it may be a file that only verify reads
			findings = append(findings, markPossiblyOutdated(o.Trust, health.OfPolicy(&trust.Newest().Policy, time.Now()))...)
		}
	}
	return health.Merge(health.CompareRPMSignatures(findings)), nil
}

// examineProcesses returns findings about each process, and the raw answers of those that
// have health checks. If none of these listens, a single finding says so for all of them.
// run is the shell command that the advice gives for starting processes.
func (in installation) examineProcesses(ctx context.Context, run string) (findings []health.Finding, answers []answer) {
	var services []service
	for _, p := range in.parts {
		f := health.Finding{Topic: health.Process, Name: p.name}
		switch {
		case p.settingsErr != nil:
			f.Level = health.Problem
			f.Text = "the configuration of " + p.name + " cannot be read"
			f.Detail = p.settingsErr.Error()
			f.Advice = "fix " + p.file
		case p.rebuilder.Once.Every > 0:
			f.Level = health.OK
			f.Text = fmt.Sprintf("process %s runs on a schedule, every %v", p.name, time.Duration(p.rebuilder.Once.Every))
		case p.address == "":
			f.Level = health.Note
			f.Text = "process " + p.name + " is not examined: its configuration has no address for health checks"
		default:
			if p.notStarted {
				p.startAdvice = "start it with `" + run + " " + words.Shell(p.process) + "`"
			}
			services = append(services, p.service)
			continue
		}
		findings = append(findings, f)
	}
	answers = queryAll(ctx, services)
	if len(answers) > 0 && !slices.ContainsFunc(answers, answer.listens) {
		return append(findings, in.notRunning(run)), answers
	}
	// Iterate backward, so that the signer's own findings precede the coordinator's copies
	// of them, which lack the details. Of two equal findings, health.Merge keeps the first.
	for _, a := range slices.Backward(answers) {
		findings = append(findings, a.findings()...)
	}
	return findings, answers
}

// noProcessText is the text of the finding that [installation.notRunning] returns.
const noProcessText = "no process of the installation runs on this machine"

// notRunning returns the finding that no process runs, with advice on how to start them.
// Its level is Stopped if the installation includes a coordinator or signer.
func (in installation) notRunning(run string) health.Finding {
	f := health.Finding{Level: health.Problem, Topic: health.Process, Text: noProcessText}
	var units []string
	for _, p := range in.parts {
		units = append(units, p.unit)
		if p.vital() && f.Level != health.Stopped {
			f = f.About(p.role(), p.party)
			f.Level = health.Stopped
		}
	}
	f.Advice = "start them with `" + run + "`; if that is already running, its output says why the processes exit"
	if in.System() {
		f.Advice = "start them with `systemctl start " + strings.Join(units, " ") + "`; `journalctl -n 50 -u 'reprosign-*'` says why they ended"
	}
	return f
}

// hasTopic reports whether findings contains a finding about topic.
func hasTopic(findings []health.Finding, topic health.Topic) bool {
	return slices.ContainsFunc(findings, func(f health.Finding) bool { return f.Topic == topic })
}
