package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/words"
)

// joinFlags are the flags of reprosign join.
type joinFlags struct {
	setup.JoinOptions

	// witness is --witness, which is short for --role witness.
	witness  bool
	identity identityFlags
	hsm      hsmFlags
}

func (a *app) joinCommand() *cobra.Command {
	f := joinFlags{hsm: hsmFlags{quiet: true}}
	var output string
	cmd := &cobra.Command{
		Use:   "join INVITATION --name NAME",
		Short: "Install a rebuilder, or another part of an existing installation, on this machine",
		Long: `Install a part of an existing installation on this machine. The default is a rebuilder; --role chooses another part.
An admin sends you the file INVITATION for that role, which reprosign init or reprosign invite wrote. It contains
the policy that you will trust, and the address of the message bus. Several roles can share a machine.

The command creates keys, configuration files and services, as reprosign init does. If your role must be listed in
the policy, it also writes a request. Send the request to the admin, who adds it with reprosign policy edit --add.
Confirm its checksum over another channel, such as a phone call. The services wait until the new policy is in force.
Start a witness before the admin adds it.

Joining with a new --name creates a new operator, who has a separate vote. To add a machine to an existing operator,
run reprosign invite rebuilder --to KEY on the operator's first machine, and join with that invitation. The machines
then share keys and work, and the admins need not do anything. A machine for another architecture is different: it
joins with its own --name and with --operator, and the admins must add it to the policy.

To see the request again, run the command with only --role and --dir. Run it with a newer invitation to switch the
machine to new addresses and certificates. If you pass a newer signed policy or trust file to a witness, it also
cosigns the log under the log's new key or name. After a restore, it stops cosigning the log that has ended.`,
		Example: `  reprosign join invitation.json --name gamma
  reprosign join invitation.json --name gamma --admin --dir ./reprosign
  reprosign join invitation.json --name gamma --admin-key ~/.ssh/reprosign-admin.pub
  reprosign join machine2.age --identity /etc/ssh/ssh_host_ed25519_key
  reprosign join invitation.json --name gamma-arm64 --operator gamma
  reprosign join invitation.json --role witness --name witness.example.net --url https://witness.example.net
  reprosign join publisher.json --role publisher --name ci
  reprosign join signer2.age --role signer --name signer2 --identity /etc/ssh/ssh_host_ed25519_key
  reprosign join policy-7.json --dir ./witness`,
		Args: cobra.ExactArgs(1),
	}
	cmd.RunE = a.runE(func(ctx context.Context, args []string) error {
		f.Invitation = args[0]
		return a.withResult(output, func() (any, error) {
			if err := a.prepareJoin(ctx, cmd, &f); err != nil {
				return nil, err
			}
			j, err := a.installer(f.hsm).Join(ctx, f.JoinOptions)
			if err != nil {
				return nil, err
			}
			if f.DryRun {
				a.printPlan(j.Place, j.Outcome)
			} else {
				a.explainJoined(j)
			}
			return planDocumentOf(j.Outcome), nil
		})
	})
	f.define(cmd)
	console.OutputFlag(cmd, &output, "text", "json")
	return cmd
}

func (f *joinFlags) define(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.Role, "role", "", "what to install: "+strings.Join(setup.JoinRoles(), ", ")+" (default rebuilder)")
	console.Complete(cmd, "role", setup.JoinRoles()...)
	flags.BoolVar(&f.witness, "witness", false, "the same as --role witness")
	cmd.MarkFlagsMutuallyExclusive("role", "witness")
	flags.StringVar(&f.Name, "name", "", "your name in the policy, such as gamma: lower-case letters, digits and hyphens; for a witness or a bus, a host name")
	flags.StringVar(&f.Dir, "dir", "", "directory for everything (default as for reprosign init)")
	flags.BoolVar(&f.DryRun, "dry-run", false, "show what would be created, and create nothing")
	defineRoleFlags(cmd, func(*cobra.Command) {
		flags.BoolVar(&f.Admin, "admin", false, "also create an admin key, which signs policies")
		flags.StringVar(&f.AdminKey, "admin-key", "", "OpenSSH public key file of your admin key in ssh-agent; implies --admin")
		flags.StringVar(&f.Architecture, "arch", "", "architecture that it builds for (default this machine's architecture)")
	}, "rebuilder")
	defineRoleFlags(cmd, func(*cobra.Command) {
		flags.StringVar(&f.Key, "key", "", "OpenSSH public key file of its key in ssh-agent; no key file is created for it")
	}, "publisher", "rebuilder")
	defineRoleFlags(cmd, func(*cobra.Command) {
		flags.StringVar(&f.Listen, "listen", "", "IP address and port of a signer's metrics (default 127.0.0.1:9465), or of a witness "+
			"(default port 8081 of the address that reaches the bus; with --url, of 127.0.0.1)")
	}, "signer", "witness")
	defineRoleFlags(cmd, func(*cobra.Command) {
		flags.StringVar(&f.URL, "url", "", "URL at which coordinators reach it, such as the URL of a TLS proxy (default http:// and --listen)")
	}, "witness")
	defineRoleFlags(cmd, func(*cobra.Command) {
		flags.StringVar(&f.Operator, "operator", "", "who runs it; use your first rebuilder's name if you have one "+
			"(default for a rebuilder its own name, and example for witness.example.net)")
	}, "rebuilder", "witness")
	defineRoleFlags(cmd, func(*cobra.Command) {
		flags.StringVar(&f.Address, "address", "", "host name or IP address at which others reach this machine")
	}, "coordinator", "witness")
	defineRoleFlags(cmd, func(*cobra.Command) {
		flags.BoolVar(&f.PublicDashboard, publicDashboardFlag, false, publicDashboardHelp)
	}, "coordinator")
	defineRoleFlags(cmd, f.identity.define, "coordinator", "rebuilder", "signer")
	defineRoleFlags(cmd, f.defineBus, "bus")
	defineRoleFlags(cmd, f.defineMonitor, "monitor")
	defineRoleFlags(cmd, f.defineSigner, "signer")
}

// prepareJoin checks the flags against the role, and reads the keys that they name.
func (a *app) prepareJoin(ctx context.Context, cmd *cobra.Command, f *joinFlags) (err error) {
	if f.witness {
		f.Role = "witness"
	}
	f.Role = f.ChosenRole()
	if err := console.OneOf("role", f.Role, setup.JoinRoles()...); err != nil {
		return err
	}
	if err := checkRoleFlags(cmd, f.Role); err != nil {
		return err
	}
	if f.identity.file != "" {
		if f.Identity, err = f.identity.read(ctx); err != nil {
			return err
		}
	}
	return a.prepareSigner(f)
}

// explainJoined prints the result of reprosign join, and the operator's next steps.
func (a *app) explainJoined(j setup.Joined) {
	// A newer invitation or policy has updated an existing role. If the run has created no
	// files either, there is nothing more to explain.
	if len(j.Changed) > 0 {
		a.explainUpdated(j)
		if len(j.Outcome.Missing) == 0 {
			return
		}
	}
	a.Printf("")
	a.Printf("You trust policy %d of the admins %s, with digest %v.", j.Trusted.Serial, words.Names(j.Trusted.Admins.Keys), j.Trusted.Digest)
	if j.Role == "rebuilder" {
		a.explainVote(j)
	}
	// The admins need no request for a role that the policy does not name, or for a further
	// machine that shares an existing rebuilder's keys.
	if j.RequestFile != "" && !j.SharesKeys {
		a.Printf("")
		a.Printf("Send %s to an admin. It is this line:", shellPath(j.RequestFile))
		a.Printf("%s", j.Line)
		if hsm := j.Request.HSM; hsm.URL != "" {
			a.Printf("It names the HSM at %s, which the signer recognizes by %s.", hsm.URL, hsm.Trust)
		}
		a.Printf("Its checksum is %s.", j.Checksum)
	}
	a.explainStart(j)
	switch j.Role {
	case "bus":
		a.explainJoinedBus(j)
	case "monitor":
		a.explainJoinedMonitor(j)
	case "publisher":
		a.explainJoinedPublisher(j)
	case "rebuilder":
		a.explainSchedule(j)
		a.explainJoinedAdmin(j)
	case "signer":
		a.explainJoinedSigner(j)
	case "witness":
		a.Hintf("the coordinator must be able to reach %s; never restore the witness's state from a backup", j.Request.URL)
	}
}

// explainVote prints for which operator the rebuilder votes, so that nobody becomes a
// second operator by mistake.
func (a *app) explainVote(j setup.Joined) {
	r := j.Request
	switch {
	case j.SharesKeys:
		a.Printf("This machine shares the work and the vote of rebuilder %s. The admins need to do nothing.", r.Party())
	case r.IsFurtherRebuilder():
		a.Printf("Rebuilder %s casts the vote of operator %s on releases for %s.", r.Party(), r.Operator, words.And(r.Architectures))
	default:
		a.Printf("You join as operator %s, with a vote of your own. If you are an operator under another name, do not send the request,", r.Operator)
		a.Printf("and see docs/start/run-a-rebuilder.md, \"Further machines\".")
	}
}

// explainStart prints how to start the role's processes. It prints nothing if the role has
// none, or if they are installed as systemd services.
func (a *app) explainStart(j setup.Joined) {
	if j.System() || len(j.Outcome.Services) == 0 {
		return
	}
	a.Printf("")
	switch {
	case j.Request.Witness():
		a.Printf("Start the witness before the admins add it, and leave it running:")
	case j.ReplacesRebuilder():
		a.Printf("If the rebuilder %s is still installed, move the new keys there: see docs/operate/stolen-key.md#the-only-rebuilder.", j.Request.Key.Name())
		a.Printf("Otherwise, start the new rebuilder. It works as soon as the admins have replaced the keys:")
	// The role can work only after the admins have added it to the policy. A monitor checks
	// the log before that.
	case j.RequestFile != "" && j.Role != "monitor" && !j.SharesKeys:
		a.Printf("Start the %s. It works as soon as the admins have added you:", j.Role)
	default:
		a.Printf("Start the %s:", j.Role)
	}
	a.Printf("  reprosign run %s", shellPath(j.Dir))
}

func (a *app) explainJoinedPublisher(j setup.Joined) {
	a.Printf("")
	a.Printf("When the admins have added you, try it:")
	if j.Settings != systemConfig {
		a.Printf("  export REPROSIGN_CONFIG=%s", words.Shell(j.Settings))
	}
	a.Printf("  reprosign list")
	if j.Trusted.Insecure {
		a.Hintf("policy %d is marked as insecure, so your results have that mark too; once the admins have removed the mark, run this command again with a new invitation", j.Trusted.Serial)
	}
}

// explainJoinedAdmin prints how to countersign a policy, if the join request includes an
// admin key.
func (a *app) explainJoinedAdmin(j setup.Joined) {
	if j.Request.Admin == nil {
		return
	}
	key, settings := j.AdminFiles()
	command := "reprosign"
	if a.settings.NATS.URL != "" { // countersign would prefer this configuration to the one beside the key
		command += " --config " + shellPath(settings)
	}
	a.Printf("")
	a.Printf("If another admin sends you a policy to sign:")
	a.Printf("  %s countersign policy-%d.json --key %s", command, j.Trusted.Serial+1, shellPath(key))
}

// explainSchedule prints that a scheduled CI job can replace a permanently running
// rebuilder. It prints nothing for a systemd service, or for a further machine of an
// existing rebuilder.
func (a *app) explainSchedule(j setup.Joined) {
	if j.System() || j.SharesKeys {
		return
	}
	a.Printf("If a scheduled CI job builds for you instead, follow docs/reference/scheduled-rebuilders.md.")
}

// explainUpdated prints the changes made by a newer invitation or policy, and which
// processes to restart.
func (a *app) explainUpdated(j setup.Joined) {
	a.printChanged(j.Changed)
	if j.Request.Witness() {
		a.Printf("After a restart the witness cosigns the log of policy %d, %v, and no log that a restore has ended.", j.Trusted.Serial, j.Trusted.Log.Key)
	}
	var units []string
	for _, s := range j.Outcome.Services {
		units = append(units, s.Unit)
	}
	switch {
	case len(units) == 0:
	case j.System():
		a.Printf("Restart the %s, and any other service whose configuration has changed:", j.Role)
		a.Printf("  systemctl restart %s", strings.Join(units, " "))
	default:
		a.Printf("Stop the %s if it runs, and start it again:", j.Role)
		a.Printf("  reprosign run %s", shellPath(j.Dir))
	}
}
