package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

func (a *app) inviteCommand() *cobra.Command {
	var o setup.InviteOptions
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Print an invitation for another machine or operator",
		Long: `Print an invitation for reprosign join: the newest policy, and the address and certificate of the message bus as in your
own settings. Send it over a channel that nobody else can tamper with. reprosign init and reprosign address write
invitations too: invitation.json for rebuilders and witnesses, and the others in the directory invitations.

A further signer or coordinator needs secrets of the first. Run the command there, with --to: the invitation is then
encrypted to a key of the new machine, such as its SSH host key. Without --to, it tells them only a new address.`,
		Example: `  reprosign invite >invitation.json
  reprosign invite --role publisher >publisher.json
  reprosign invite --role coordinator --to coordinator2.pub >coordinator2.age`,
		Args: cobra.NoArgs,
	}
	cmd.RunE = a.do(func(ctx context.Context, _ []string) (err error) {
		if err := cmp.Or(oneOf("role", o.Role, setup.JoinRoles()...), checkRoleFlags(cmd, o.Role)); err != nil {
			return err
		}
		// Beside an identity on the bus, --role is a part of that identity, as for other commands.
		if a.settingFlags.Changed("name") && cmd.Flags().Changed("role") && (o.Role == "publisher" || o.Role == "rebuilder") {
			a.settings.Role = o.Role
			o.Role = "rebuilder"
		}
		if o.Move && o.To == "" {
			return failure.Usagef("--move hands over secrets, so it requires --to")
		}
		var data []byte
		if o.To == "" {
			data, err = a.currentInvitation(ctx, o.Role)
		} else {
			o.Dir = a.installationDir(o.Dir)
			data, err = a.installer(hsmFlags{}).InviteReplica(ctx, o)
		}
		if err != nil {
			return err
		}
		_, err = a.stdout.Write(data)
		return err
	})
	cmd.Flags().StringVar(&o.Role, "role", "rebuilder", "role of the machine that is invited, as for reprosign join; with --name, publisher or rebuilder is your own role on the bus")
	complete(cmd, "role", setup.JoinRoles()...)
	roleFlags(cmd, func(cmd *cobra.Command) {
		cmd.Flags().StringVar(&o.To, "to", "", "`file` with the new machine's public key of age or SSH, to which secrets are encrypted")
		cmd.Flags().StringVar(&o.Dir, "dir", "", "directory that has those secrets (default as for reprosign init)")
	}, "coordinator", "signer")
	roleFlags(cmd, func(cmd *cobra.Command) {
		cmd.Flags().BoolVar(&o.Move, "move", false, "the new signer replaces this one, so it also gets the passphrases that administer the HSM")
	}, "signer")
	a.addSettingFlags(cmd, "name", "nats-url", "nats-seed", "nats-ca", "nats-patience", "trust", "dashboard")
	return cmd
}

// currentInvitation returns an invitation without secrets, with the coordinator's newest policy.
func (a *app) currentInvitation(ctx context.Context, role string) ([]byte, error) {
	conn, err := a.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	newest, err := a.newestPolicy(ctx, conn)
	if err != nil {
		return nil, err
	}
	place := setup.Place{Dir: a.installationDir("")}
	i, err := setup.NewInvitation(newest.Envelope, place.PublicBus(a.settings.NATS.URL), a.settings.NATS.CA)
	if err != nil {
		return nil, err
	}
	i.Dashboard = cmp.Or(place.PublicDashboard(), a.settings.Dashboard)
	if a.settingFlags.Changed("dashboard") {
		i.Dashboard = a.settings.Dashboard
	}
	return i.EncodeFor(role)
}
