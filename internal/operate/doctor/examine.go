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

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/operate/box"
	"github.com/reprosign/reprosign/internal/operate/setup"
	"github.com/reprosign/reprosign/internal/service/health"
)

// Options say what [Examine] looks at.
type Options struct {
	// Dir is the directory with the settings of this machine's processes; empty if it has none.
	Dir string
	// Further are the places of this machine's rebuilders for further installations.
	Further []setup.Place
	// Run is the command that starts them if they are not systemd's, as it is typed in a shell.
	Run string
	// Connect, if not nil, connects to the bus with the person's own settings. It is used if no
	// process of this machine can ask or tell.
	Connect func(context.Context) (*bus.Conn, error)
	// Trust is the person's trust file, if there is one. It is read if there is no Dir and no
	// coordinator answers.
	Trust string
}

// Examine returns what is well, wrong or ends soon, sorted by topic. It fails only if there is
// nothing to examine.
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

// examineFurther returns findings that name their installation.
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

func (in installation) examineAll(ctx context.Context, o Options) []health.Finding {
	findings, answers := in.examineProcesses(ctx, o.Run)
	var others []health.Finding
	switch p, here := in.find(coordinator); {
	case !here:
		others = in.queryRemote(ctx, o.Connect)
		in.allowForSchedule(findings, others)
	case p.nats.URL != "" && isStopped(findings, health.RoleCoordinator):
		// A separate bus may have other coordinators, and only they know whether signing goes on.
		health.Tolerate(findings, health.RoleCoordinator)
		others = in.queryRemote(ctx, o.Connect)
	}
	findings = in.explainDatabase(append(findings, others...))
	if in.signerHasMoved(answers, findings) {
		in, findings = in.withoutSigner(findings)
	}
	now := time.Now()
	findings = slices.Concat(in.examineDevice(ctx, now), in.examinePostgres(ctx, answers), findings, in.examineFiles(findings, now))
	// A signer that does not get onto the bus cannot know whether there are others.
	cutOff := len(others) > 0 && !hasTopic(others, health.Coordinator)
	if health.ReplicaWorks(findings, health.RoleSigner) || cutOff {
		health.Tolerate(findings, health.RoleSigner)
	}
	return health.Merge(health.CompareRPMSignatures(findings))
}

// examinePostgres finds out whether a coordinator cannot start for lack of PostgreSQL's programs.
// Such a coordinator exits at once, so it cannot be asked.
func (in installation) examinePostgres(ctx context.Context, answers []answer) []health.Finding {
	p, here := in.find(coordinator)
	started := slices.ContainsFunc(answers, func(a answer) bool { return a.name == p.name && a.state.Started })
	if !here || started || p.coordinator.State == "" || p.coordinator.Database.DSN != "" {
		return nil
	}
	dir := filepath.Join(p.coordinator.State, "postgresql")
	// Without a cluster, the coordinator may use another server, whose address is in a file.
	if !osfile.NameExists(filepath.Join(dir, "data")) {
		return nil
	}
	err := box.CheckClusterPrograms(ctx, dir)
	if !errors.Is(err, box.ErrNoPostgres) {
		return nil
	}
	return []health.Finding{{
		Level: health.Stopped, Topic: health.Database, Name: "programs", Text: "the private database cannot start",
		Advice: strings.Join(strings.Fields(strings.ReplaceAll(err.Error(), "\n", "; ")), " "),
	}}
}

// isStopped reports whether a process of a role cannot work.
func isStopped(findings []health.Finding, role health.Role) bool {
	return slices.ContainsFunc(findings, func(f health.Finding) bool { return f.Role == role && f.Level == health.Stopped })
}

// errNothingToExamine names the installations directly below the current directory, because operators
// choose their own name for the directory in which they join.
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
	if o.Trust != "" && !hasTopic(findings, health.Policy) {
		if trust, err := config.LoadPolicy(o.Trust); err == nil { // it may be a file that only verify reads
			findings = append(findings, markPossiblyOutdated(o.Trust, health.OfPolicy(&trust.Newest().Policy, time.Now()))...)
		}
	}
	return health.Merge(health.CompareRPMSignatures(findings)), nil
}

// examineProcesses asks each process for its findings.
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
			services = append(services, p.service)
			continue
		}
		findings = append(findings, f)
	}
	answers = queryAll(ctx, services)
	if len(answers) > 0 && !slices.ContainsFunc(answers, answer.listens) {
		return append(findings, in.notRunning(run)), answers
	}
	// The signer's own findings before the coordinator's, which has them without details.
	for _, a := range slices.Backward(answers) {
		findings = append(findings, a.findings()...)
	}
	return findings, answers
}

// noProcessText is the text of the finding that [installation.notRunning] returns.
const noProcessText = "no process of the installation runs on this machine"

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

// hasTopic says whether there is a finding about a topic.
func hasTopic(findings []health.Finding, topic health.Topic) bool {
	return slices.ContainsFunc(findings, func(f health.Finding) bool { return f.Topic == topic })
}
