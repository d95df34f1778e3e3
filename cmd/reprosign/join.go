package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

func (a *app) joinCommand() *cobra.Command {
	var o setup.JoinOptions
	var output string
	cmd := &cobra.Command{
		Use:   "join INVITATION --name NAME",
		Short: "Install a rebuilder or a witness on this machine that joins an existing installation",
		Long: `Install a rebuilder or a witness on this machine that joins an existing installation. An admin gives you the file
INVITATION, which reprosign init wrote there as invitation.json: the policy that you will trust, and the address of the
message bus.

The command creates keys, settings and services as reprosign init does, and a request. Send the request to the admin, who
adds it to the policy with reprosign policy edit --add. Confirm its checksum over another channel, such as a phone call.
A rebuilder can connect as soon as the new policy is in force; until then it keeps retrying. A witness must run before.

Run it again to see the request again; then only --dir is needed. With a newer invitation, a rebuilder takes over the new
address of the bus. With a newer signed policy or trust file, a witness also cosigns the log under its new key or name.
After a restore it stops cosigning the log that has ended.`,
		Example: `  reprosign join invitation.json --name gamma
  reprosign join invitation.json --name gamma --admin --dir ./reprosign
  reprosign join invitation.json --name gamma --admin-key ~/.ssh/reprosign-admin.pub
  reprosign join invitation.json --witness --name witness.example.net --url https://witness.example.net
  reprosign join policy-7.json --dir ./witness`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			o.Invitation = args[0]
			return a.withResult(output, func() (any, error) {
				j, err := a.installer(hsmFlags{}).Join(ctx, o)
				if err != nil {
					return nil, err
				}
				switch {
				case o.DryRun:
					a.printPlan(j.Place, j.Outcome)
				case len(j.Changed) > 0:
					a.explainUpdated(j)
				default:
					a.explainJoined(j)
				}
				return planDocumentOf(j.Outcome), nil
			})
		}),
	}
	f := cmd.Flags()
	f.StringVar(&o.Name, "name", "", "your name as an operator, such as gamma: lower-case letters, digits and hyphens; for a witness, a host name")
	f.BoolVar(&o.Admin, "admin", false, "also create an admin key, which signs policies")
	f.StringVar(&o.Key, "key", "", "OpenSSH public key file of the rebuilder's key in ssh-agent; no key file is created for it")
	f.StringVar(&o.AdminKey, "admin-key", "", "OpenSSH public key file of your admin key in ssh-agent; implies --admin")
	f.BoolVar(&o.Witness, "witness", false, "install a witness of the log instead of a rebuilder")
	f.StringVar(&o.Listen, "listen", "", "IP address and port of the witness (default port 8081 of the address that reaches the bus; with --url, of 127.0.0.1)")
	f.StringVar(&o.URL, "url", "", "URL at which coordinators reach the witness, such as that of a TLS proxy (default http:// and --listen)")
	f.StringVar(&o.Operator, "operator", "", "who runs the witness; use your rebuilder's name if you have one (default example for witness.example.net)")
	f.StringVar(&o.Dir, "dir", "", "directory for everything (default as for reprosign init)")
	f.BoolVar(&o.DryRun, "dry-run", false, "show what would be created, and create nothing")
	outputFlag(cmd, &output, "text", "json")
	cmd.MarkFlagsMutuallyExclusive("admin", "witness")
	return cmd
}

// explainJoined says what the operator has to do next.
func (a *app) explainJoined(j setup.Joined) {
	a.print("")
	a.print("You trust policy %d of the admins %s, with digest %v.", j.Trusted.Serial, words.Names(j.Trusted.Admins.Keys), j.Trusted.Digest)
	a.print("")
	a.print("Send %s to an admin. It is this line:", shellPath(j.RequestFile))
	a.print("%s", j.Line)
	a.print("Its checksum is %s.", j.Checksum)
	if j.Request.Witness() {
		a.hint("the coordinator must be able to reach %s; never restore the witness's state from a backup", j.Request.URL)
	}
	if !j.System() {
		a.print("")
		if j.Request.Witness() {
			a.print("Start the witness before the admins add it, and leave it running:")
		} else {
			a.print("Start the rebuilder. It works as soon as the admins have added you:")
		}
		a.print("  reprosign run %s", shellPath(j.Dir))
	}
	if j.AdminKey != "" {
		edit, key := "reprosign --config "+shellPath(j.Settings)+" policy edit", shellPath(j.AdminKey)
		a.print("")
		a.print("When an admin sends you a policy to sign, such as the one that adds you:")
		a.print("  %s policy-%d.json --key %s", edit, j.Trusted.Serial+1, key)
		a.print("Once you are in the policy, you can also propose changes, such as its yearly renewal:")
		a.print("  %s --renew --key %s", edit, key)
	}
}

// explainUpdated says what a newer invitation or policy has changed.
func (a *app) explainUpdated(j setup.Joined) {
	a.printChanged(j.Changed)
	if j.Request.Witness() {
		a.print("After a restart the witness cosigns the log of policy %d, %v, and no log that a restore has ended.", j.Trusted.Serial, j.Trusted.Log.Key)
	}
	service := j.Outcome.Services[0]
	if j.System() {
		a.print("Restart the %s:", service.Name)
		a.print("  systemctl restart %s", service.Unit)
	} else {
		a.print("Stop the %s if it runs, and start it again:", service.Name)
		a.print("  reprosign run %s", shellPath(j.Dir))
	}
}

func (a *app) inviteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Print an invitation for another operator",
		Long: `Print an invitation for another operator, who uses it with reprosign join: the newest policy, and the address and
certificate of the message bus as in your own settings. Send it over a channel that nobody else can tamper with.

reprosign init and reprosign address write one too. Write a new one when the bus has moved to a server of its own.`,
		Example: `  reprosign invite >invitation.json`,
		Args:    cobra.NoArgs,
		RunE: a.do(func(ctx context.Context, _ []string) error {
			conn, err := a.connect(ctx)
			if err != nil {
				return err
			}
			defer conn.Close()
			newest, err := a.newestPolicy(ctx, conn)
			if err != nil {
				return err
			}
			data, err := setup.Invite(newest.Envelope, a.settings.NATS.URL, a.settings.NATS.CA)
			if err != nil {
				return err
			}
			_, err = a.stdout.Write(data)
			return err
		}),
	}
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}
