package setup

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/keys/sealed"
)

// JoinOptions are the options of [Installer.Join]. A party is a participant that the policy
// lists, such as a rebuilder or a publisher. It joins by sending the admins a request with
// its public keys.
type JoinOptions struct {
	// Invitation is the path of the admins' file with the address of the bus and the policy
	// to trust. For a witness it may also be a signed policy or a trust file.
	Invitation string
	Identity   *sealed.PrivateKey // decrypts an invitation with secrets
	Role       string             // one of [JoinRoles]; see [JoinOptions.ChosenRole]
	Name       string             // may be empty if the party has joined already
	Dir        string             // as in [InitOptions]
	DryRun     bool

	// Admin makes the rebuilder's operator an admin too.
	Admin bool
	// Key and AdminKey are files with the OpenSSH public keys of the party and of the
	// admin, whose private keys are in ssh-agent. AdminKey implies Admin.
	Key, AdminKey string

	// Listen is the listen address of a witness, or of a signer's health checks, as
	// HOST:PORT. URL is where coordinators reach the witness, if that is a proxy. Operator
	// is the name of the witness's or rebuilder's operator. All have defaults.
	Listen, URL, Operator string

	Architecture string // that a rebuilder builds for; empty means this machine's architecture

	Address         string // at which others reach this machine
	PublicDashboard bool   // a coordinator's dashboard listens at Address

	Bus     BusOptions
	Monitor MonitorOptions
	Signer  SignerOptions
}

// ChosenRole returns o.Role if it is set. The default is witness if o.Name is empty too and
// the directory contains only a witness. Otherwise it is rebuilder.
func (o JoinOptions) ChosenRole() string {
	if place, err := placeOf(o.Dir); err == nil && o.Role+o.Name == "" && place.hasOnlyWitness() {
		return witnessName
	}
	return cmp.Or(o.Role, rebuilderName)
}

// Joined is the result of [Installer.Join].
type Joined struct {
	Place
	Outcome Outcome

	Role     string
	Trusted  *policy.Version // the policy of the invitation
	Settings string          // the role's main settings file
	// SharesKeys is true if this is an additional machine of an existing rebuilder. It gets
	// that rebuilder's keys from the invitation, so the admins need no request.
	SharesKeys bool
	// The following fields are empty after a dry run.

	RequestFile string // empty for a role that the policy does not name
	Request     policydiff.JoinRequest
	// Line is the encoded request to send to the admins. Checksum lets them confirm it over
	// another channel.
	Line, Checksum string
	// Changed are the files that a newer invitation or policy has changed. The processes must be restarted.
	Changed []string
}

// AdminFiles returns the paths of the admin key and of the reprosign command's settings,
// for an operator who joined as an admin.
func (j Joined) AdminFiles() (key, settings string) {
	return Operator{Place: j.Place, Name: j.Request.Key.Name()}.AdminKey(), j.Public(commandSettings)
}

// ReplacesRebuilder reports whether the policy has a rebuilder with the new key's name, but with another key.
func (j Joined) ReplacesRebuilder() bool {
	if j.Role != rebuilderName {
		return false
	}
	known, err := j.Trusted.Rebuilder(j.Request.Key.Name())
	return err == nil && known.Key.Fingerprint() != j.Request.Key.Fingerprint()
}

// Join installs one role of an installation on this machine, or completes an interrupted
// join. Under systemd it also starts the services.
//
// If the role is already installed, Join updates its settings to the addresses in the
// invitation. A witness also gets the log's new key.
func (i Installer) Join(ctx context.Context, o JoinOptions) (Joined, error) {
	o.Role = o.ChosenRole()
	o.Admin = o.Admin || o.AdminKey != ""
	r, err := roleOf(o.Role)
	if err != nil {
		return Joined{}, err
	}
	// The place is where the files go: o.Dir, or the system's directories. An instance is a
	// separate place for a rebuilder that serves an additional installation.
	place, err := placeOf(o.Dir)
	if err != nil {
		return Joined{}, err
	}
	if instance, ok := instanceAt(o.Dir); ok && o.Role == rebuilderName {
		place = instance
	}
	if o.Role == witnessName {
		return i.joinWitness(ctx, place, o)
	}
	g := joiner{Place: place, installer: i, options: o}
	if err := g.loadInvitation(r); err != nil {
		return Joined{}, err
	}
	if err := g.chooseBusURL(ctx); err != nil {
		return Joined{}, err
	}
	planned, err := r.plan(ctx, g)
	if err != nil {
		return Joined{}, err
	}
	if planned.close != nil {
		defer planned.close()
	}
	return g.join(ctx, planned)
}

// loadInvitation reads the invitation, its policy (g.trusted) and any earlier request into
// g, and checks that they fit the place and the options. It fills in the party's name. For
// a rebuilder under systemd, it may change g.Place to an instance, if another installation
// already uses the system's directories.
func (g *joiner) loadInvitation(r role) (err error) {
	o := &g.options
	if !g.System() && g.hasOnlyWitness() {
		return failure.Advise(failure.Usagef("%s contains a witness", g.Dir), "pass --witness, or choose another directory with --dir")
	}
	if g.invitation, g.trusted, err = o.readInvitation(); err != nil {
		return err
	}
	if o.Role == rebuilderName && g.Place == (Place{}) {
		if g.Place, err = g.placeOfRebuilder(); err != nil {
			return err
		}
	}
	// An additional machine of a rebuilder takes that rebuilder's name and operator.
	if shared := g.invitation.Rebuilder; shared != nil {
		if err := shared.copyIdentity(o); err != nil {
			return err
		}
	}
	if r.isParty {
		// Without --name, a new party gets the role's default name, and a party that has
		// joined keeps the name in its request.
		if !osfile.NameExists(g.requestOf(o.Role)) {
			o.Name = cmp.Or(o.Name, r.defaultName)
		}
		if g.earlier, err = earlierRequest(g.requestOf(o.Role), *o); err != nil {
			return err
		}
		o.Name = cmp.Or(o.Name, g.earlier.Party())
		if err := attest.CheckName(o.Name); err != nil {
			return failure.Usagef("--name: %w", err)
		}
	}
	return g.checkSameInstallation()
}

// join carries out planned: it creates the missing files, updates the existing files, reads
// the party's request to the admins, and then starts the services or adds the processes to
// [ProcessesFile]. A dry run stops before any change.
func (g joiner) join(ctx context.Context, planned rolePlan) (j Joined, err error) {
	j = Joined{Place: g.Place, Role: g.options.Role, Trusted: g.trusted, Settings: planned.settings, SharesKeys: g.invitation.Rebuilder != nil}
	j.Outcome.Plan = g.plan(planned)
	// If the bus has a new address or certificate, g.update writes these files below.
	busFiles, err := g.busChangeFiles(planned.settings)
	if err != nil {
		return j, err
	}
	j.Outcome.Missing, err = j.Outcome.Plan.Missing()
	if err != nil || g.options.DryRun {
		return j, err
	}
	if err := g.checkMachine(planned); err != nil {
		return j, err
	}
	if err := g.installer.create(ctx, j.Outcome.Plan, "reprosign join"); err != nil {
		return j, err
	}
	if j.Changed, err = g.update(ctx, planned, busFiles); err != nil {
		return j, err
	}
	if err := g.storeProxy(&j); err != nil {
		return j, err
	}
	if planned.request != nil {
		if err := j.readRequest(g.requestOf(j.Role)); err != nil {
			return j, err
		}
	}
	if !g.System() {
		return j, g.addProcesses(planned.processes)
	}
	if len(planned.Services) == 0 {
		return j, nil
	}
	return j, g.installer.startServices(ctx, j.Outcome.Plan)
}

// plan returns the plan of a role, extended by the directories and files that are not
// specific to it.
func (g joiner) plan(planned rolePlan) Plan {
	directories := []Directory{{g.Public(""), publicDir}, {g.Public("private"), privateDir}, {g.Private(g.options.Role, ""), privateDir}}
	files := []File{{g.Public(policyFile), "policy that you trust", public, func(context.Context) ([]byte, error) { return encodePolicy(g.invitation.Policy) }}}
	if file := g.caFile(); file != "" {
		files = append(files, File{file, "TLS certificate of the bus", public, func(context.Context) ([]byte, error) { return []byte(g.invitation.CA), nil }})
	}
	if !g.System() && len(planned.processes) > 0 {
		directories = append(directories, Directory{g.state(""), passableDir})
		files = append(files, File{g.Public(ProcessesFile), "processes that reprosign run starts", public, func(context.Context) ([]byte, error) {
			return encodeProcesses(planned.processes)
		}})
	}
	files = append(files, planned.Files...)
	// The request comes last, so it marks the installation of a party as complete.
	if planned.request != nil {
		files = append(files, g.requestFile(planned.request))
	}
	return Plan{Directories: slices.Concat(directories, planned.Directories), Files: files, Services: planned.Services}
}

// checkMachine returns an error if the machine lacks a program or a unit of the role.
func (g joiner) checkMachine(planned rolePlan) error {
	for _, p := range planned.processes {
		if p.Program == "reprosign" { // that is the running program
			continue
		}
		if _, err := process.Beside(p.Program); err != nil {
			return err
		}
	}
	if g.System() {
		return checkUnits(planned.Plan)
	}
	return nil
}

// update writes busFiles, the files with the invitation's bus address, and then the files
// from planned.update. It returns the paths of the files that changed.
func (g joiner) update(ctx context.Context, planned rolePlan, busFiles []fileContent) ([]string, error) {
	changed, err := rewrite(busFiles...)
	if err != nil || planned.update == nil {
		return changed, err
	}
	files, err := planned.update(ctx)
	if err != nil {
		return changed, err
	}
	more, err := rewrite(files...)
	return append(changed, slices.DeleteFunc(more, func(file string) bool { return slices.Contains(changed, file) })...), err
}
