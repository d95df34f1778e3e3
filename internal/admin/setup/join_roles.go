package setup

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// The roles that init does not install.
const (
	busName     = "bus"
	monitorName = "monitor"
)

// role describes how a machine joins as one kind of process.
type role struct {
	// plan validates the options, inspects this machine, and returns what to install. It
	// changes nothing.
	plan func(ctx context.Context, g joiner) (rolePlan, error)
	// secrets adds to an invitation the secrets that another machine with this role cannot
	// generate itself. It runs on a machine that has the role, and is nil for roles that
	// need no secret.
	secrets func(ctx context.Context, i Installer, p Place, invitation *Invitation) error
	// isParty is true if the policy lists the holders of this role, who therefore send a
	// request to the admins.
	isParty     bool
	defaultName string // used without --name; if empty, --name is required
}

func roles() map[string]role {
	return map[string]role{
		busName:         {plan: planBus},
		coordinatorName: {plan: planCoordinator, secrets: inviteCoordinator, isParty: true},
		monitorName:     {plan: planMonitor, isParty: true, defaultName: monitorName},
		publisherName:   {plan: planPublisher, isParty: true},
		rebuilderName:   {plan: planRebuilder, secrets: inviteRebuilder, isParty: true},
		signerName:      {plan: planSigner, secrets: inviteSigner, isParty: true},
		witnessName:     {isParty: true}, // a witness does not use the bus; see joinWitness
	}
}

// JoinRoles returns the roles that a machine can join in, sorted.
func JoinRoles() []string { return slices.Sorted(maps.Keys(roles())) }

func roleOf(name string) (role, error) {
	r, known := roles()[name]
	if !known {
		return r, failure.Usagef("--role is %q, must be one of %s", name, strings.Join(JoinRoles(), ", "))
	}
	return r, nil
}

// joiner holds the state of one [Installer.Join]: the place to install in, the options, and
// the invitation, which is the admins' file with the address of the bus and the policy to
// trust.
type joiner struct {
	Place

	installer  Installer
	options    JoinOptions // for a party, Name is set and valid
	invitation Invitation
	trusted    *policy.Version        // the policy of the invitation
	earlier    policydiff.JoinRequest // empty unless a party has joined already
}

// caFile returns the file with the certificate of the bus, or "" if the invitation has none.
func (g joiner) caFile() string {
	if g.invitation.CA == "" {
		return ""
	}
	return g.Public("bus.pem")
}

// rolePlan describes what one role installs. [Installer.Join] adds what is not specific to
// a role: the directories for settings, keys and state, the trusted policy, the certificate
// of the bus, and [ProcessesFile].
type rolePlan struct {
	// For a role without a request, the last file of Plan marks the installation as
	// complete.
	Plan

	processes []Process // for reprosign run
	settings  string    // its main settings file

	// The functions are optional.

	// request returns the party's request to the admins, once its key files exist. Join
	// fills in the request's role and installation.
	request func() (policydiff.JoinRequest, error)
	// update returns the content that files must have for the invitation and the options.
	// It is called once the plan's files exist. Join itself updates nats.url and nats.ca in
	// [Place.busClients].
	update func(ctx context.Context) ([]fileContent, error)
	// close releases the resources that were opened to create the plan's files.
	close func()
}
