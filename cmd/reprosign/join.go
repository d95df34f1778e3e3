package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/joining"
	"github.com/reprosign/reprosign/internal/process"
	"github.com/reprosign/reprosign/internal/setup"
)

// joinFlags are the flags of join.
type joinFlags struct {
	name, dir     string
	admin, dryRun bool
}

func (a *app) joinCommand() *cobra.Command {
	var f joinFlags
	var output string
	cmd := &cobra.Command{
		Use:   "join INVITATION --name NAME",
		Short: "Install a rebuilder on this machine that joins the installation of others",
		Long: `Install a rebuilder on this machine that joins the installation of others. An admin gives you the file INVITATION,
which reprosign init wrote there as invitation.json: the policy that you will trust, and the address of the message bus.

The command makes keys, settings and services as reprosign init does, and a request. Send the request to the admin, who
adds it to the policy with reprosign policy edit --add. Compare its checksum on another way, such as the telephone. The
rebuilder can connect as soon as the new policy is in force; until then it tries again and again.

Run it again to see the request again.`,
		Example: `  reprosign join invitation.json --name gamma
  reprosign join invitation.json --name gamma --admin --dir ./reprosign`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			return a.withResult(output, func() (any, error) { return a.join(ctx, f, args[0]) })
		}),
	}
	cmd.Flags().StringVar(&f.name, "name", "", "name of you as an operator, such as gamma: lower-case letters, digits and hyphens")
	cmd.Flags().BoolVar(&f.admin, "admin", false, "also make a key to sign policies with, as one of the admins")
	cmd.Flags().StringVar(&f.dir, "dir", "", "directory for everything (default as for reprosign init)")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would be made, and make nothing")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *app) join(ctx context.Context, f joinFlags, file string) (*planDocument, error) {
	if f.name == "" {
		return nil, failure.Usagef("no --name says what you are called in the policy")
	}
	if err := attest.CheckName(f.name); err != nil {
		return nil, failure.New(failure.Usage, fmt.Errorf("--name: %w", err))
	}
	data, err := config.ReadFile(file, setup.MaxInvitation)
	if err != nil {
		return nil, err
	}
	invitation, trusted, err := setup.ParseInvitation(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	guest := setup.Guest{Name: f.name, Admin: f.admin, Invitation: invitation}
	if guest.Place, err = placeOf(f.dir); err != nil {
		return nil, err
	}
	if _, err := os.Lstat(guest.Public(setup.AnswersFile)); err == nil {
		return nil, failure.Advise(failure.Usagef("%s holds an installation of its own, with a rebuilder", guest.Public("")), "choose another directory with --dir")
	}
	if guest.Tools, err = setup.FindTools(); err != nil {
		return nil, err
	}
	ports, err := freePorts(ctx, "127.0.0.1")
	if err != nil {
		return nil, err
	}
	guest.Port = ports.Rebuilder
	plan := guest.Plan()
	missing, err := plan.Missing()
	if err != nil {
		return nil, err
	}
	if f.dryRun {
		a.printPlan(guest.Place, plan, missing)
		return planDocumentOf(plan, missing), nil
	}
	if len(missing) == len(plan.Files) {
		if _, err := trusted.Rebuilder(f.name); err == nil {
			return nil, failure.Advise(failure.Usagef("the policy has a rebuilder %s already", f.name), "choose another name; if you lost its keys, ask an admin for --replace-key")
		}
	}
	if err := a.makeGuest(ctx, guest, plan); err != nil {
		return nil, err
	}
	return planDocumentOf(plan, missing), a.explainGuest(guest, trusted)
}

func (a *app) makeGuest(ctx context.Context, guest setup.Guest, plan setup.Plan) error {
	if _, err := process.Beside("reprosign-rebuilder"); err != nil {
		return err
	}
	if guest.System() {
		if err := checkUnits(plan); err != nil {
			return err
		}
	}
	defer syscall.Umask(syscall.Umask(commonUmask))
	made, err := plan.Make(ctx)
	a.printMade(made)
	if err != nil {
		return failure.Advise(err, "nothing is lost: run reprosign join again, and it continues")
	}
	if guest.System() {
		return a.startServices(ctx, plan)
	}
	return nil
}

// explainGuest says what the operator has to do next.
func (a *app) explainGuest(g setup.Guest, trusted *policy.Version) error {
	data, err := config.ReadFile(g.RequestFile(), joining.MaxRequest)
	if err != nil {
		return err
	}
	request, err := joining.ParseRequest(data)
	if err != nil {
		return fmt.Errorf("%s: %w", g.RequestFile(), err)
	}
	if request.Key.Name() != g.Name {
		return failure.Advise(errors.New("this rebuilder is called "+request.Key.Name()+", not "+g.Name), "use the same --name, or another --dir")
	}
	checksum, err := request.Checksum()
	if err != nil {
		return err
	}
	a.print("")
	a.print("You trust policy %d of the admins %s, with digest %v.", trusted.Serial, keyNames(trusted.Admins.Keys), trusted.Digest)
	a.print("")
	a.print("Send %s to an admin. It is this line:", shellWord(g.RequestFile()))
	a.print("%s", strings.TrimSpace(string(data)))
	a.print("Its checksum is %s.", checksum)
	if !g.System() {
		a.print("")
		a.print("Start the rebuilder. It works as soon as the admins have added you:")
		a.print("  reprosign run %s", shellWord(g.Dir))
	}
	return nil
}
