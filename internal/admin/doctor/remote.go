package doctor

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/health"
)

// connector connects to the bus.
type connector = func(context.Context) (*bus.Conn, error)

// queryRemote returns findings about the bus and a coordinator. It connects as a local
// rebuilder, signer or monitor if it finds the seed file (the private key for the bus) of
// one. Otherwise it uses connectAsUser, which connects with the user's settings. If
// connectAsUser is nil, there are then no findings.
func (in installation) queryRemote(ctx context.Context, connectAsUser connector) []health.Finding {
	for _, kind := range []string{rebuilder, signer, monitor} {
		p, here := in.find(kind)
		if strings.HasPrefix(p.nats.Seed, "credential:") { // only the systemd unit can read credentials
			p.nats.Seed = in.Private(kind, "nats.seed")
		}
		if here && p.nats.URL != "" && osfile.NameExists(p.nats.Seed) { // an encrypted credential has no such file
			return in.queryCoordinatorAs(ctx, p)
		}
	}
	if connectAsUser == nil {
		return nil
	}
	return queryCoordinator(ctx, connectAsUser)
}

// queryCoordinatorAs is like [queryCoordinator], but connects with the identity of the
// local process p.
func (in installation) queryCoordinatorAs(ctx context.Context, p part) []health.Finding {
	findings := queryCoordinator(ctx, func(ctx context.Context) (*bus.Conn, error) {
		return bus.Connect(ctx, bus.Config{
			URL: p.nats.URL, CAFile: p.nats.CA, SeedFile: p.nats.Seed, Once: true, Identity: bus.Identity{Role: bus.Role(p.kind), Name: p.party},
		})
	})
	// Add the advice that fits this party to a refusal by the bus.
	if i := slices.Index(findings, unknownKeysFinding(nil)); i >= 0 {
		owner := setup.KeyOwner{Role: p.kind, Name: p.party, Dir: in.Public("")}
		findings[i] = unknownKeysFinding(owner.UnknownKeysAdvice()).About(health.Role(p.kind), p.party)
	}
	return findings
}

// unknownKeysFinding returns the finding that the bus does not admit a party.
func unknownKeysFinding(advice []string) health.Finding {
	return health.Finding{
		Level: health.Problem, Topic: health.OwnKey, Name: "bus", Advice: strings.Join(advice, "; "),
		Text: "the bus does not know this party: its keys may have been replaced or removed, or it is not added yet",
	}
}

// queryCoordinator connects to the bus and returns a coordinator's findings. A failure to
// connect or to get a reply is returned as a finding too. With a monitor's identity it
// checks only the connection.
func queryCoordinator(ctx context.Context, connect connector) []health.Finding {
	ctx, cancel := context.WithTimeout(ctx, daemon.CheckTime)
	defer cancel()
	conn, err := connect(ctx)
	if errors.Is(err, bus.ErrNotAdded) {
		return []health.Finding{unknownKeysFinding(failure.Advice(err))}
	}
	if missing, ok := errors.AsType[*config.MissingKeyError](err); ok {
		return []health.Finding{{Level: health.Problem, Topic: health.OwnKey, Name: "bus", Text: "the key for the bus is missing", Detail: missing.Path, Advice: missing.Advice()}}
	}
	if err != nil {
		return []health.Finding{{
			Level: health.Problem, Topic: health.Bus, Name: "connection", Text: "connecting to the bus failed", Detail: err.Error(),
			Advice: "see docs/operate/troubleshooting.md, \"The bus does not work\"",
		}}
	}
	defer conn.Close()
	if conn.Identity().Role == bus.RoleMonitor { // a monitor may not send requests
		return []health.Finding{{Level: health.OK, Topic: health.Bus, Text: "the bus answers"}}
	}
	h, err := conn.Health(ctx, bus.HealthRequest{})
	f := health.Finding{Level: health.OK, Topic: health.Coordinator, Text: "the coordinator answers"}
	if err != nil {
		f.Level = health.Stopped
		f.Text = "no coordinator answers"
		f.Detail = err.Error()
		f.Advice = "run `reprosign doctor` on its machine, or ask its operator to"
	}
	return append(h.Findings, f)
}
