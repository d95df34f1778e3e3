package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/program"
)

// Options say what [Examine] looks at.
type Options struct {
	// Dir is the directory with the settings of this machine's processes; empty if it has none.
	Dir string
	// Run is the command that starts them if they are not systemd's, as it is typed in a shell.
	Run string
	// Connect, if not nil, connects to the bus with the person's own settings. It is used if this
	// machine has neither a coordinator nor a rebuilder.
	Connect func(context.Context) (*bus.Conn, error)
	// Trust is the person's trust file, if there is one. It is read if there is no Dir and no
	// coordinator answers.
	Trust string
}

// Examine returns what is well, wrong or ends soon, sorted by topic. It fails only if there is
// nothing to examine.
func Examine(ctx context.Context, o Options) ([]health.Finding, error) {
	if o.Dir == "" {
		return examineClient(ctx, o)
	}
	in, err := readInstallation(o.Dir)
	if err != nil {
		return nil, err
	}
	if len(in.parts) == 0 {
		return nil, failure.Usagef("%s contains no installation: it has no settings such as coordinator.toml or rebuilder.toml", o.Dir)
	}
	findings := in.examineProcesses(ctx, o.Run)
	if _, here := in.find(coordinator); !here {
		if p, ok := in.find(rebuilder); ok {
			o.Connect = func(ctx context.Context) (*bus.Conn, error) { return in.connect(ctx, p) }
		}
		if o.Connect != nil {
			findings = append(findings, askCoordinator(ctx, o.Connect)...)
		}
	}
	now := time.Now()
	return health.Merge(in.examineDevice(ctx, now), findings, in.examineFiles(findings, now)), nil
}

func examineClient(ctx context.Context, o Options) ([]health.Finding, error) {
	if o.Connect == nil {
		return nil, failure.Advise(failure.Usagef("found neither an installation nor settings for the bus"),
			"name the directory of the installation, or give your settings with --config")
	}
	findings := askCoordinator(ctx, o.Connect)
	if o.Trust != "" && !reports(findings, health.Policy) {
		if trust, err := config.LoadPolicy(o.Trust); err == nil { // it may be a file that only verify reads
			findings = append(findings, perhapsOutdated(o.Trust, health.OfPolicy(&trust.Newest().Policy, time.Now()))...)
		}
	}
	return health.Merge(findings), nil
}

// examineProcesses asks each process for its findings.
func (in installation) examineProcesses(ctx context.Context, run string) []health.Finding {
	var findings []health.Finding
	var services []service
	for _, p := range in.parts {
		f := health.Finding{Topic: health.Process, Name: p.name}
		switch {
		case p.unreadable != nil:
			f.Level = health.Problem
			f.Text = "the settings of " + p.name + " cannot be read"
			f.Detail = p.unreadable.Error()
			f.Advice = "fix " + p.file
		case p.rebuilder.Once.Every > 0:
			f.Level = health.OK
			f.Text = fmt.Sprintf("process %s runs on a schedule, every %v", p.name, time.Duration(p.rebuilder.Once.Every))
		case p.address == "":
			f.Level = health.Note
			f.Text = "process " + p.name + " is not examined: its settings have no address for health checks"
		default:
			services = append(services, p.service)
			continue
		}
		findings = append(findings, f)
	}
	answers := askAll(ctx, services)
	if len(answers) > 0 && !slices.ContainsFunc(answers, answer.listens) {
		return append(findings, in.notRunning(run))
	}
	// The signer's own findings before the coordinator's, which has them without details.
	for _, a := range slices.Backward(answers) {
		findings = append(findings, a.findings()...)
	}
	return findings
}

func (in installation) notRunning(run string) health.Finding {
	f := health.Finding{Level: health.Problem, Topic: health.Process, Text: "no process of the installation runs"}
	var units []string
	for _, p := range in.parts {
		units = append(units, p.unit)
		if p.vital() {
			f.Level = health.Stopped
		}
	}
	f.Advice = "start them with `" + run + "`; if that runs already, its output says why they end"
	if in.System() {
		f.Advice = "start them with `systemctl start " + strings.Join(units, " ") + "`; `journalctl -n 50 -u 'reprosign-*'` says why they ended"
	}
	return f
}

// connect connects to the bus as a rebuilder.
func (in installation) connect(ctx context.Context, p part) (*bus.Conn, error) {
	s := p.rebuilder
	if strings.HasPrefix(s.NATS.Seed, "credential:") { // only its unit has these
		s.NATS.Seed = in.Private(rebuilder, "nats.seed")
	}
	return bus.Connect(ctx, bus.Config{
		URL: s.NATS.URL, CAFile: s.NATS.CA, SeedFile: s.NATS.Seed, Once: true, Identity: bus.Identity{Role: bus.RoleRebuilder, Name: s.Name},
	})
}

// askCoordinator returns the findings of a coordinator on another machine.
func askCoordinator(ctx context.Context, connect func(context.Context) (*bus.Conn, error)) []health.Finding {
	ctx, cancel := context.WithTimeout(ctx, program.CheckTime)
	defer cancel()
	f := health.Finding{Level: health.Problem, Topic: health.Process, Name: coordinator}
	conn, err := connect(ctx)
	if err != nil {
		f.Text = "connecting to the bus failed"
		f.Detail = err.Error()
		f.Advice = "see docs/operate/troubleshooting.md, \"The bus does not work\""
		return []health.Finding{f}
	}
	defer conn.Close()
	h, err := conn.Health(ctx, bus.HealthRequest{})
	switch {
	case bus.KindOf(err) == bus.KindInvalid:
		f.Level = health.Note
		f.Text = "the coordinator is an older version, which reports nothing"
	case err != nil:
		f.Level = health.Stopped
		f.Text = "no coordinator answers"
		f.Detail = err.Error()
		f.Advice = "ask its operator to run `reprosign doctor`"
	default:
		f.Level = health.OK
		f.Text = "the coordinator answers"
	}
	return append(h.Findings, f)
}

// reports says whether there is a finding about a topic.
func reports(findings []health.Finding, topic health.Topic) bool {
	return slices.ContainsFunc(findings, func(f health.Finding) bool { return f.Topic == topic })
}
