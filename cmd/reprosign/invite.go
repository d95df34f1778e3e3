package main

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

func (a *app) inviteCommand() *cobra.Command {
	o := setup.InviteOptions{Role: "rebuilder"}
	cmd := &cobra.Command{
		Use:   "invite [ROLE]",
		Short: "Print an invitation for another machine or operator",
		Long: `Print an invitation for reprosign join: the newest policy, and the address and certificate of the message bus as in your
own settings. Send it over a channel that nobody else can tamper with. reprosign init and reprosign address write
invitations too: invitation.json for rebuilders and witnesses, and the others in the directory invitations.
ROLE is what the other machine gives to join as --role; the default is rebuilder.

An additional signer or coordinator needs secrets from the existing one. Run the command on the existing machine,
and pass --to with a public key of the new machine, such as its SSH host key. The invitation is then encrypted to
that key. Without --to, the invitation contains no secrets, and can only tell a signer or coordinator about a new
address.

An operator adds a machine to a rebuilder in the same way. That invitation contains the rebuilder's keys, but no
admin key.`,
		Example: `  reprosign invite >invitation.json
  reprosign invite publisher >publisher.json
  reprosign invite coordinator --to coordinator2.pub >coordinator2.age
  reprosign invite rebuilder --to machine2.pub >machine2.age`,
		Args:      cobra.MaximumNArgs(1),
		ValidArgs: setup.JoinRoles(),
	}
	cmd.RunE = a.runE(func(ctx context.Context, args []string) (err error) {
		if len(args) == 1 {
			o.Role = args[0]
		}
		if !slices.Contains(cmd.ValidArgs, o.Role) {
			return failure.Usagef("the role is %q, must be %s", o.Role, words.Or(cmd.ValidArgs))
		}
		if o.Move && (o.To == "" || o.Role != "signer") {
			return failure.Usagef("--move hands over a signer's secrets: run reprosign invite signer --move --to FILE")
		}
		var data []byte
		// Without --to, the invitation has no secrets. With --to, it has the secrets for a
		// further machine of the role, encrypted to that key.
		if o.To == "" {
			data, err = a.currentInvitation(ctx, o.Role)
		} else {
			o.Dir = a.installationDir(o.Dir)
			data, err = a.installer(hsmFlags{}).InviteReplica(ctx, o)
		}
		if err != nil {
			return err
		}
		_, err = a.Stdout.Write(data)
		return err
	})
	cmd.Flags().StringVar(&o.To, "to", "", "`file` with the new machine's public key of age or SSH, to which secrets are encrypted")
	cmd.Flags().StringVar(&o.Dir, "dir", "", "directory that has those secrets (default as for reprosign init)")
	cmd.Flags().BoolVar(&o.Move, "move", false, "the new signer replaces this one, so it also gets the passphrases that administer the HSM")
	a.addSettingFlags(cmd, append(busSettings, "trust", "dashboard")...)
	return cmd
}

// currentInvitation returns an invitation, the file with which a new party joins in the
// given role. It contains the bus's address and the coordinator's newest policy, but no
// secrets.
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
	// The invited machine needs the dashboard's public URL, so prefer that to the URL in
	// the settings, unless --dashboard was given.
	i.Dashboard = cmp.Or(place.PublicDashboard(), a.settings.Dashboard)
	if a.settingFlags.Changed("dashboard") {
		i.Dashboard = a.settings.Dashboard
	}
	return i.EncodeFor(role)
}
