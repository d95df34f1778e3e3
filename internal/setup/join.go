package setup

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/joining"
)

// JoinOptions are what a person says about a new [Operator].
type JoinOptions struct {
	Invitation string // file
	Name       string
	Admin      bool
	Dir        string // as in [InitOptions]
	DryRun     bool
}

// Joined is the result of [Installer.Join].
type Joined struct {
	Operator
	Outcome Outcome

	Trusted *policy.Version // the policy of the invitation
	// Request is the line that the admins need, and Checksum is for confirming it over another
	// channel. Both are empty after a dry run.
	Request, Checksum string
}

// Join creates an installation with one rebuilder, or completes one that was interrupted. Under
// systemd it also starts the service.
func (i Installer) Join(ctx context.Context, o JoinOptions) (Joined, error) {
	j, err := planJoin(ctx, o)
	if err != nil || o.DryRun {
		return j, err
	}
	plan := j.Outcome.Plan
	if len(j.Outcome.Missing) == len(plan.Files) {
		if _, err := j.Trusted.Rebuilder(o.Name); err == nil {
			return j, failure.Advise(failure.Usagef("the policy has a rebuilder %s already", o.Name),
				"choose another name; if you lost its keys, ask an admin for --replace-key")
		}
	}
	if err := checkInstalled(j.Place, plan); err != nil {
		return j, err
	}
	if err := i.create(ctx, plan, "reprosign join"); err != nil {
		return j, err
	}
	if j.System() {
		if err := i.startServices(ctx, plan); err != nil {
			return j, err
		}
	}
	line, err := config.ReadFile(j.RequestFile(), joining.MaxRequest)
	if err != nil {
		return j, err
	}
	request, err := joining.ParseRequest(line)
	if err != nil {
		return j, fmt.Errorf("%s: %w", j.RequestFile(), err)
	}
	if name := request.Key.Name(); name != o.Name {
		return j, failure.Advise(fmt.Errorf("this rebuilder is called %s, not %s", name, o.Name), "use the same --name, or another --dir")
	}
	j.Request = strings.TrimSpace(string(line))
	j.Checksum, err = request.Checksum()
	return j, err
}

// planJoin checks the options and looks at this machine. It creates nothing.
func planJoin(ctx context.Context, o JoinOptions) (Joined, error) {
	j := Joined{Operator: Operator{Name: o.Name, Admin: o.Admin}}
	if o.Name == "" {
		return j, failure.Usagef("--name is required: it is your name in the policy")
	}
	if err := attest.CheckName(o.Name); err != nil {
		return j, failure.Usagef("--name: %w", err)
	}
	data, err := config.ReadFile(o.Invitation, maxInvitation)
	if err != nil {
		return j, err
	}
	if j.Invitation, j.Trusted, err = parseInvitation(data); err != nil {
		return j, fmt.Errorf("%s: %w", o.Invitation, err)
	}
	if j.Place, err = placeOf(o.Dir); err != nil {
		return j, err
	}
	if _, err := os.Lstat(j.Public(answersFile)); err == nil {
		return j, failure.Advise(failure.Usagef("%s contains a full installation, which has a rebuilder", j.Public("")), "choose another directory with --dir")
	}
	if j.Tools, err = findTools(); err != nil {
		return j, err
	}
	ports, err := freePorts(ctx, loopback)
	if err != nil {
		return j, err
	}
	j.Port = ports.Rebuilder
	j.Outcome.Plan = j.Plan()
	j.Outcome.Missing, err = j.Outcome.Plan.Missing()
	return j, err
}
