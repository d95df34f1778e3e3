package setup

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/status/policydiff"
)

// The roles that init does not install.
const (
	busName     = "bus"
	monitorName = "monitor"
)

// role is a part of an installation that a machine can take by joining.
type role struct {
	// plan checks the options and looks at this machine. It changes nothing.
	plan func(ctx context.Context, g joiner) (rolePlan, error)
	// secrets adds to an invitation what a second machine of this role cannot make itself. It
	// runs on a machine that has the role, and is nil for roles that need no secret.
	secrets func(ctx context.Context, i Installer, p Place, to *Invitation) error
	// isParty says that the policy names those who have this role, so they send a request.
	isParty     bool
	defaultName string // of a party that gives none; if empty, it must
}

func roles() map[string]role {
	return map[string]role{
		busName:         {plan: planBus},
		coordinatorName: {plan: planCoordinator, secrets: inviteCoordinator, isParty: true},
		monitorName:     {plan: planMonitor, isParty: true, defaultName: monitorName},
		publisherName:   {plan: planPublisher, isParty: true},
		rebuilderName:   {plan: planRebuilder, secrets: inviteRebuilder, isParty: true},
		signerName:      {plan: planSigner, secrets: inviteSigner, isParty: true},
		witnessName:     {isParty: true}, // it follows policies instead of a bus: see joinWitness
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

// joiner is a machine that joins, with an invitation that fits its role and its place.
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

// rolePlan is what a role installs. [Installer.Join] adds what all roles have: the directories for
// settings, keys and state, the pinned policy, the certificate of the bus, and [ProcessesFile].
type rolePlan struct {
	// The last of its files completes a role that has no request.
	Plan

	processes []Process // for reprosign run
	settings  string    // its main settings file

	// The functions are optional.

	// request returns a party's request, once its files exist. Join adds role and installation.
	request func() (policydiff.JoinRequest, error)
	// update returns files as the invitation and the options require them, once the plan's files
	// exist. Join itself takes care of nats.url and nats.ca in [Place.busClients].
	update func(ctx context.Context) ([]content, error)
	// close releases what the plan's files have opened.
	close func()
}
