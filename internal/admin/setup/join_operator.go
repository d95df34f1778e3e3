package setup

import (
	"context"
	"net"
	"strconv"

	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// Operator describes what reprosign join sets up for an additional operator, a person or
// organization that runs a rebuilder. The rebuilder joins an [Installation] with an
// invitation from its admins.
type Operator struct {
	Place
	Tools

	Name    string // of the rebuilder
	Owner   string // the name of its operator
	Admin   bool   // whether the operator also signs policies
	Port    int    // for health checks, on this machine only
	UIDBase int    // first user id for builds; 0 means the default
	Bus, CA string // the URL of the message bus, and the file with its TLS certificate

	heldKey, heldAdminKey *sshagent.Key     // nil unless the key is in ssh-agent
	shared                *rebuilderSecrets // nil unless another machine runs this rebuilder already
}

// AdminKey returns the file with the key that signs policies.
func (o Operator) AdminKey() string { return o.Private("admin", o.Name+".pem") }

// planRebuilder returns the plan with which a rebuilder joins an installation.
func planRebuilder(ctx context.Context, g joiner) (plan rolePlan, err error) {
	if a, err := readAnswers(g.Place); err == nil && a.HasRebuilder() {
		return plan, failure.Advise(failure.Usagef("%s contains a full installation, which has a rebuilder", g.Public("")), "choose another directory with --dir")
	}
	o := Operator{Place: g.Place, Name: g.options.Name, Admin: g.options.Admin || g.earlier.Admin != nil, Bus: g.invitation.Bus, CA: g.caFile()}
	if err := o.useAgent(g.options); err != nil {
		return plan, err
	}
	if o.Tools, err = findTools(); err != nil {
		return plan, err
	}
	o.shared = g.invitation.Rebuilder
	if err := o.chooseOperatorAndArch(g); err != nil {
		return plan, err
	}
	if err := o.chooseResources(ctx); err != nil {
		return plan, err
	}
	// Warn if this call would generate new keys for a name that the policy already has.
	if _, err := g.trusted.Rebuilder(o.Name); err == nil && o.shared == nil && !osfile.NameExists(o.Private(rebuilderName, "")) {
		g.installer.Warn("the policy has a rebuilder %s already; if its keys were lost or stolen, ask an admin for --replace-key; "+
			"to add a machine to it, see docs/start/run-a-rebuilder.md, \"Further machines\"; otherwise join under another name", o.Name)
	}
	if o.Instance != "" {
		g.installer.Note("the rebuilder for %s is the service %s, with its own keys in %s", o.Instance, o.RebuilderUnit(), o.Public(""))
	}
	plan = o.buildPlan()
	// A rebuilder that joined with an older version has no settings for its admin, and a
	// complete plan creates no more files. So update creates that file itself if it is
	// missing, and returns nothing to rewrite.
	if o.Admin {
		plan.update = func(ctx context.Context) ([]fileContent, error) {
			return nil, g.installer.create(ctx, Plan{Files: []File{o.adminSettings()}}, "reprosign join")
		}
	}
	return plan, nil
}

func (o Operator) buildPlan() rolePlan {
	s := o.RebuilderSettings(o.Name, o.Bus, o.CA, o.Tools)
	s.Sandbox.UIDBase = o.UIDBase
	service := o.rebuilder(s, net.JoinHostPort(loopback, strconv.Itoa(o.Port)))
	plan := Plan{
		Directories: o.rebuilderDirectories(),
		Files:       append(o.keyFiles(), File{service.file, "settings of " + service.program, public, service.encode}),
		Services:    []Service{{rebuilderName, o.RebuilderUnit(), []string{service.health}}},
	}
	if o.Admin {
		plan.Directories = append(plan.Directories, Directory{o.Private("admin", ""), privateDir})
		plan.Files = append(plan.Files, keyFile(o.AdminKey(), "your admin key, which signs policies", o.heldAdminKey), o.adminSettings())
	}
	return rolePlan{Plan: plan, processes: []Process{service.process()}, settings: service.file, request: o.request}
}

// adminSettings returns the settings of the command reprosign, which connects as the rebuilder.
func (o Operator) adminSettings() File {
	p := o.cli(settings.CLI{Role: rebuilderName, Name: o.Name}, rebuilderName, o.Bus, o.CA)
	return File{p.file, "your configuration for the reprosign command", public, p.encode}
}

// request returns the request that asks the admins to add this rebuilder's public keys to
// the policy.
func (o Operator) request() (policydiff.JoinRequest, error) {
	keys := publicKeyReader{place: o.Place}
	r := policydiff.JoinRequest{
		Architectures: []string{o.Architecture}, Key: keys.key(rebuilderName, attestationFile, o.Name), NATS: keys.seed(rebuilderName), Operator: o.Owner,
	}
	if o.Admin {
		admin := keys.key("admin", o.Name+".pem", o.Name)
		r.Admin = &admin
	}
	return r, keys.err
}
