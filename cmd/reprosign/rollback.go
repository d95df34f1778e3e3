package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/rollback"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

func (a *app) rollbackCommand() *cobra.Command {
	var request rollback.Options
	var signFlags indexSignFlags
	var yes bool
	cmd := &cobra.Command{
		Use:   "rollback NAME[=VERSION]|FILE… [--remote REMOTE | --dir REPOSITORY]",
		Short: "Take a bad version of a package back, and offer the previous version again",
		Long: `Take a bad release back, so that each machine is offered what it would be offered without that release. All its
packages go back together, and apt and dnf end on the same release. Versions that were withdrawn or removed do not return.

A name means the last release. To go back further, name the bad version as NAME=VERSION. To choose the release that
returns, pass one of its package files.

The command shows its plan, fetches the old files, and has the signer check each new index. Only then does it ask you,
withdraw the bad version, permit the old files, and publish. The permission requires as many admins as a new policy. If
signatures are missing, the command writes rollback-NAME.json for reprosign countersign, and ends with status 124.

With --remote, the command changes the repository in a bucket or on a Git branch, and plans from what is served there.
With --dir, it changes the repository in that directory. With neither flag, it signs and says what you have to publish.

It is safe to run the command again: it continues where it stopped, and does not go back a second time.

Machines that have installed the bad version do not downgrade by themselves. The command prints what their users run.

The command requires a publisher's configuration. Without --key, it uses the admin's key beside that configuration.`,
		Example: `  reprosign rollback hello --remote store:packages/apt --reason "corrupts its database"
  reprosign rollback hello=1.2 --dir /srv/apt --key admin-1.pem
  reprosign rollback hello_1.0_amd64.deb --dir /srv/apt`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			if err := a.adoptSettings(request.Keys); err != nil {
				return err
			}
			if a.settings.Role != string(bus.RolePublisher) {
				return failure.Advise(failure.Usagef("role is %q, and a rollback requires a publisher's configuration", a.settings.Role),
					"ask a publisher to run this command; until then, you can keep the bad version out of every later index with reprosign withdraw")
			}
			c, err := a.indexClient(ctx, signFlags)
			if err != nil {
				return err
			}
			defer c.Conn.Close()
			defer a.watchHealth(ctx, c.Conn)()
			request.Packages = args
			request.Index = signFlags.name
			if request.Keys == nil {
				request.OwnKeys = a.ownAdminKeys(c.Policy)
			}
			return rollback.Run(ctx, a.confirmingAdminClient(yes), c, request, func(result *signindex.Result) error { return a.printIndex(result, "text") })
		}),
	}
	cmd.Flags().StringVar(&request.Dir, "dir", "", "directory of the repository, if reprosign publish manages it")
	cmd.Flags().StringVar(&request.Remote, "remote", "", "bucket or Git branch with the repository, as for reprosign publish")
	cmd.Flags().StringArrayVar(&request.Keys, "key", nil, "file with an admin's key; may be given several times")
	cmd.Flags().StringVar(&request.Reason, "reason", "", "what is wrong with the bad version; this is public")
	cmd.Flags().BoolVar(&yes, "yes", false, "sign without asking; without a terminal, the command never asks")
	signFlags.defineNameFlags(cmd)
	durationFlag(cmd, &signFlags.timeout, "timeout", 30*time.Minute, "how long to wait for the signature, and for a server that is unavailable")
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}
