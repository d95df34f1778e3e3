package setup

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/bushost"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/settings"
)

const (
	busSettings    = "bus.toml"
	reloadSeedFile = "reload.seed"
	// busMetricsPort is the first port that is tried for health checks and metrics. It is
	// far from [DefaultPorts], so that the roles can share a machine.
	busMetricsPort = 9522
)

// BusOptions are the [JoinOptions] that are specific to a bus host.
type BusOptions struct {
	// Certificate and Key are the PEM files for the NATS server that join installs. If they
	// have never been given on a host, join installs no server, and the operator must run
	// one.
	Certificate, Key string
}

// BusAccounts returns the file with the parties' accounts, which the configuration of a bus
// host's NATS server includes.
func (p Place) BusAccounts() string { return p.state(busName, bushost.AccountsFile) }

// busHost is a machine with one of the NATS servers of the message bus. The invitation, the
// admins' file with which the machine joins, lists these servers.
type busHost struct {
	joiner

	// own is this host's server, and others are the remaining servers of the cluster.
	own    *url.URL
	others []*url.URL
	// the address of the health checks and metrics
	health        string
	alreadyJoined bool // true if an earlier call has installed the role
}

// planBus plans a bus host: the process that keeps the server's accounts in line with the
// policy, and nats-server if join manages it.
func planBus(ctx context.Context, j joiner) (rolePlan, error) {
	h := busHost{joiner: j, alreadyJoined: osfile.NameExists(j.Public(busSettings))}
	if err := h.findAddresses(ctx); err != nil {
		return rolePlan{}, err
	}
	plan := h.follower()
	var serverFiles []fileContent
	var err error
	// join manages nats-server if it gets a certificate now, or got one in an earlier call.
	// Otherwise the operator runs the server, which only the first call checks.
	if j.options.Bus.Certificate != "" || j.RunsNATS() {
		serverFiles, err = h.addServer(ctx, &plan)
	} else if !h.alreadyJoined {
		err = h.checkExistingServer(ctx)
	}
	plan.update = func(context.Context) ([]fileContent, error) {
		files, err := h.updatedFollowerFiles()
		return append(files, serverFiles...), err
	}
	return plan, err
}

// findAddresses splits the invitation's bus servers into h.own and h.others, and sets the
// address of the health checks.
func (h *busHost) findAddresses(ctx context.Context) error {
	name := h.options.Name
	if h.alreadyJoined {
		f, err := readSettings(h.Public(busSettings))
		if err != nil {
			return err
		}
		h.health = f.get("listen")
		name = cmp.Or(name, f.get("nats.url"))
	}
	all := bus.Servers(h.invitation.Bus)
	for _, u := range all {
		// An empty name matches every server, so it is accepted only if there is just one.
		if name == "" || strings.EqualFold(name, u.Hostname()) || name == u.Host || name == u.String() {
			h.own = u
		} else {
			h.others = append(h.others, u)
		}
	}
	// Exactly one server must have matched.
	if len(h.others) != len(all)-1 {
		return failure.Advise(failure.Usagef("--name must name one server of the invitation: %s", h.invitation.Bus),
			"nothing was changed; pass its host name, with the port if several servers share it")
	}
	if h.alreadyJoined {
		return nil
	}
	// Servers that share a machine must not get the same port.
	port, err := freePort(ctx, loopback, busMetricsPort+10*slices.Index(all, h.own))
	h.health = net.JoinHostPort(loopback, strconv.Itoa(port))
	return err
}

// follower returns the plan for the process `reprosign bus`. Every bus host runs it to
// follow the policy, and to keep the server's accounts in line with it.
func (h busHost) follower() rolePlan {
	p := part{
		name: busName, program: "reprosign bus", file: h.Public(busSettings), example: busSettings,
		settings: settings.BusHost{
			Policy: h.Public(policyFile), State: h.state(busName), Listen: h.health, ReloadSeed: h.secretSetting(busName, reloadSeedFile, "reload"),
			NATS: settings.Bus{URL: h.own.String(), Seed: h.secretSetting(busName, seedFile, "nats"), CA: h.caFile()},
		},
	}
	return rolePlan{
		Plan: Plan{
			Directories: []Directory{{h.state(busName), publicDir}},
			Files: []File{
				{h.Private(busName, seedFile), "key that asks for policies", private, newSeed},
				{h.Private(busName, reloadSeedFile), "key that reloads the server", private, newSeed},
				{h.BusAccounts(), "accounts of the parties", public, h.accounts},
				{p.file, "settings of " + p.program, public, p.encode},
			},
			Services: []Service{{busName, "reprosign-bus.service", []string{h.health}}},
		},
		processes: []Process{{Name: busName, Program: "reprosign", Args: []string{busName, "--config", p.file}, Health: h.health}},
		settings:  p.file,
	}
}

func (h busHost) accounts(context.Context) ([]byte, error) {
	o, err := bushost.AccountsFor(h.Private(busName, seedFile), h.Private(busName, reloadSeedFile))
	if err != nil {
		return nil, err
	}
	text, err := bus.ServerConfig(&h.trusted.Policy, o)
	return []byte(text), err
}

// updatedFollowerFiles returns the settings and the CA file of the process `reprosign bus`,
// updated from the invitation. Unlike the parties, that process connects only to its own
// server.
func (h busHost) updatedFollowerFiles() ([]fileContent, error) {
	f, err := readSettings(h.Public(busSettings))
	if err != nil {
		return nil, err
	}
	f.set("nats.url", h.own.String())
	f.set("nats.ca", h.caFile())
	if h.caFile() == "" {
		return []fileContent{f.content()}, f.err
	}
	return []fileContent{{Path: h.caFile(), Data: []byte(h.invitation.CA), Mode: public}, f.content()}, f.err
}

// checkExistingServer checks the server that the operator runs. It returns an error if no
// server responds, which suggests that the flags for the certificate were forgotten, or if
// the parties would not trust the server.
func (h busHost) checkExistingServer(ctx context.Context) error {
	_, err := bus.Reach(ctx, h.own.String(), []byte(h.invitation.CA))
	if err != nil && !errors.Is(err, bus.ErrUntrusted) {
		return failure.Advise(failure.Usagef("no server answers: %w", err),
			"nothing was changed; pass --tls-cert and --tls-key to install a NATS server, or start your own first")
	}
	return failure.Advise(err, "nothing was changed; the server needs a certificate for this name from the CA in the invitation")
}

// listenAddress returns the listen address for port. It uses all interfaces unless the host
// is local, because a host's name may resolve to an address that is not its own, as behind
// NAT.
func (h busHost) listenAddress(port int) string {
	host := h.own.Hostname()
	if !h.isLocal() {
		host = "0.0.0.0" // which includes IPv6
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

func (h busHost) isLocal() bool { return isLocal(h.own.Hostname()) }

func portOf(server *url.URL) int {
	if port, err := strconv.Atoi(server.Port()); err == nil {
		return port
	}
	return DefaultPorts.Bus
}
