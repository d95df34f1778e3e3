package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/pgexternal"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

func (a *app) upgradeCommand() *cobra.Command {
	var database string
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Update the services or the database that an earlier version created",
		Long: `Update the systemd services that an earlier version of reprosign init created: the dashboard gets its own user,
and listens only on 127.0.0.1 unless you have opened it yourself. reprosign run does the latter for its directory.

The package runs this command when it is upgraded. Run it as root if you installed the programs in another way.

With --database, bring the tables on a separate PostgreSQL server to this version instead. Run that once, on any machine
that has the new programs and reaches the server. Coordinators and dashboards that wait for it then continue. Running
it again changes nothing.`,
		Example: `  reprosign upgrade
  reprosign upgrade --database admin.dsn`,
		Args: daemon.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkSecretFiles(cmd); err != nil {
				return err
			}
			a.argsParsed = true
			if cmd.Flags().Changed("database") {
				return a.upgradeDatabase(cmd.Context(), database)
			}
			return a.upgradeServices()
		},
	}
	secretFileFlag(cmd, &database, "database", databaseHelp)
	return cmd
}

func (a *app) upgradeDatabase(ctx context.Context, file string) error {
	admin, err := pgexternal.ReadAdmin(file)
	if err != nil {
		return err
	}
	if err := admin.Migrate(ctx, a.Stderr); err != nil {
		return err
	}
	a.PrintStep("ok", "the database on "+admin.Address.Host+" is up to date")
	return nil
}

func (a *app) upgradeServices() error {
	closed, closeErr := a.closeDashboard(setup.Place{})
	changed, err := setup.SeparateDashboard()
	for _, file := range changed {
		a.PrintStep("ok", "updated "+file)
	}
	if closed || len(changed) > 0 {
		a.Hintf("to apply this: systemctl daemon-reload && systemctl try-restart reprosign-coordinator reprosign-dashboard")
	}
	return errors.Join(closeErr, err)
}

// closeDashboard calls [setup.Place.CloseDashboard], and tells the user of a change.
func (a *app) closeDashboard(p setup.Place) (closed bool, err error) {
	closed, err = p.CloseDashboard()
	if closed {
		a.Warnf("%s", setup.DashboardClosed)
	}
	return closed, err
}
