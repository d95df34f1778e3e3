package setup

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// furtherCoordinator plans an additional coordinator with its dashboard. It has its own
// keys, but shares the database, the bus and the log's key with the other coordinators.
type furtherCoordinator struct {
	joiner

	secrets coordinatorSecrets // from the invitation; empty if that only announces a new address of the bus
	layout  Installation       // the installation that init would create here; it supplies paths and defaults
}

func planCoordinator(ctx context.Context, j joiner) (plan rolePlan, err error) {
	c := furtherCoordinator{joiner: j}
	if err := c.checkPlace(); err != nil {
		return plan, err
	}
	if err := c.useInvitationSecrets(ctx); err != nil {
		return plan, failure.Advise(err, "nothing was changed")
	}
	a := Answers{HSM: NoHSM, Address: cmp.Or(j.options.Address, loopback), Bus: j.invitation.Bus, Database: c.secrets.Database.Address}
	if err := checkAddress(a.Address); err != nil {
		return plan, failure.New(failure.Usage, err)
	}
	if j.options.PublicDashboard {
		if j.options.Address == "" {
			return plan, failure.Usagef("--public-dashboard requires --address, at which others reach this machine")
		}
		a.Dashboard = DashboardPublic
	}
	if a.Ports, err = freePorts(ctx, a.Address); err != nil {
		return plan, err
	}
	c.layout = Installation{Place: j.Place, Answers: a}
	return c.buildPlan()
}

func (c furtherCoordinator) settingsFile() string { return c.Public("coordinator.toml") }

// checkPlace returns an error if the directory has an installation from reprosign init, or
// a coordinator with another name. A coordinator with the same name is from an earlier run,
// and is accepted.
func (c furtherCoordinator) checkPlace() error {
	f, err := readSettings(c.settingsFile())
	if osfile.NameExists(c.Public(AnswersFile)) || err == nil && f.get("name") != c.options.Name {
		return failure.Advise(failure.Usagef("%s contains a coordinator already", c.Public("")), "join on another machine, or choose another directory with --dir")
	}
	return osfile.IgnoreMissing(err)
}

// useInvitationSecrets takes the log's key and the database access from the invitation, and
// checks that access. An invitation may lack them if this machine already has a join
// request from an earlier run.
func (c *furtherCoordinator) useInvitationSecrets(ctx context.Context) error {
	switch {
	case c.invitation.Coordinator != nil:
		c.secrets = *c.invitation.Coordinator
		return c.secrets.Database.check(ctx)
	case osfile.NameExists(c.requestOf(coordinatorName)):
		return nil
	}
	return failure.Advise(failure.Usagef("the invitation lacks the log's key and the access to the database"),
		"on a coordinator, run reprosign invite coordinator --to FILE, with a public key of this machine")
}

func (c furtherCoordinator) buildPlan() (rolePlan, error) {
	s, err := c.settings()
	if err != nil {
		return rolePlan{}, err
	}
	plan := rolePlan{settings: c.settingsFile(), request: c.request, update: c.update}
	plan.Services = c.layout.services()
	plan.Directories = c.databaseDirectories()
	if !c.System() {
		plan.Directories = append(plan.Directories, Directory{c.state(coordinatorName), privateDir})
	}
	plan.Files = append(c.coordinatorKeys(fixed(c.secrets.LogKey)), c.secrets.Database.files(c.Place)...)
	for _, p := range []part{c.part(coordinatorName, s.Listen, s), c.layout.dashboard()} {
		plan.Files = append(plan.Files, File{p.file, "settings of " + p.program, public, p.encode})
		plan.processes = append(plan.processes, p.process())
	}
	return plan, nil
}

// settings returns the inviting coordinator's settings, with this machine's name, files and
// addresses. It omits the anchor and the webhooks, which the operator sets up on each
// machine.
func (c furtherCoordinator) settings() (s settings.Coordinator, err error) {
	if err := toml.Unmarshal([]byte(c.secrets.Settings), &s); err != nil {
		return s, fmt.Errorf("configuration in the invitation: %w", err)
	}
	local := c.layout.CoordinatorSettings()
	s.Name = c.options.Name
	s.Policy = local.Policy
	s.OpeningKey = local.OpeningKey
	s.LogKey = local.LogKey
	s.State = local.State
	s.Listen = local.Listen
	s.Database = local.Database
	s.NATS.Bus = local.NATS.Bus
	s.NATS.CA = c.caFile()
	s.Anchor = settings.Anchor{}
	s.Webhooks = nil
	if c.options.PublicDashboard && !isProxy(s.PublicURL) {
		s.PublicURL = local.PublicURL
	}
	return s, nil
}

// isProxy reports whether url uses https. A dashboard itself has no TLS, so such a URL
// points to a proxy.
func isProxy(url string) bool { return strings.HasPrefix(url, "https://") }

func (c furtherCoordinator) request() (policydiff.JoinRequest, error) {
	keys := publicKeyReader{place: c.Place}
	r := policydiff.JoinRequest{Key: keys.key(coordinatorName, "opening.pem", c.options.Name), NATS: keys.seed(coordinatorName)}
	return r, keys.err
}

// update returns the files that apply a new --address, a moved database, or the new key
// that the log gets after a restore.
func (c furtherCoordinator) update(ctx context.Context) ([]fileContent, error) {
	coordinator, err := readSettings(c.settingsFile())
	if err != nil {
		return nil, err
	}
	dashboard, err := readSettings(c.layout.dashboard().file)
	if err != nil {
		return nil, err
	}
	c.followAddress(coordinator, dashboard)
	// Only an invitation with secrets can change the database or the key of the log.
	var databaseFiles, logFiles []fileContent
	if c.invitation.Coordinator != nil {
		coordinator.setDSN(c.dsn(c.secrets.Database.Address, coordinatorName))
		dashboard.setDSN(c.dsn(c.secrets.Database.Address, dashboardName))
		if databaseFiles, err = contentsOf(ctx, c.secrets.Database.files(c.Place)); err != nil {
			return nil, err
		}
		if logFiles, err = c.followLog(coordinator); err != nil {
			return nil, err
		}
	}
	contents := slices.Concat(databaseFiles, []fileContent{coordinator.content(), dashboard.content()}, logFiles)
	if coordinator.err != nil {
		return contents, coordinator.err
	}
	return contents, dashboard.err
}

// followAddress applies --address, if given, to the dashboard's listen address and, unless
// a proxy is in use, to the coordinator's public URL. It keeps the dashboard's port, and
// opens a dashboard on loopback only with --public-dashboard.
func (c furtherCoordinator) followAddress(coordinator, dashboard *settingsFile) {
	host, port, err := net.SplitHostPort(dashboard.get("listen"))
	if err != nil || c.options.Address == "" || isLocal(host) && !c.options.PublicDashboard {
		return
	}
	dashboard.set("listen", net.JoinHostPort(listenHost(c.options.Address), port))
	if !isProxy(coordinator.get("public_url")) {
		coordinator.set("public_url", "http://"+net.JoinHostPort(c.options.Address, port))
	}
}

// followLog returns the files with the invitation's log key and policy, and sets that key
// in the coordinator's settings. It does so only if the policy is newer than the one that
// this machine trusts, so that an old invitation cannot undo a change of the key. The
// policy comes last, so that an interrupted run is repeated.
func (c furtherCoordinator) followLog(coordinator *settingsFile) ([]fileContent, error) {
	pinned, err := config.LoadPolicy(c.layout.PolicyFile())
	if err != nil || c.trusted.Serial <= pinned.Newest().Serial {
		return nil, err
	}
	coordinator.set("log_key", c.layout.CoordinatorSettings().LogKey)
	coordinator.set("next_log_key", "")
	signed, err := encodePolicy(c.invitation.Policy)
	return []fileContent{
		{Path: c.Private(coordinatorName, "log.pem"), Data: []byte(c.secrets.LogKey), Mode: private},
		{Path: c.layout.PolicyFile(), Data: signed, Mode: public},
	}, err
}
