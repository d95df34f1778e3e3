package main

import (
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/operate/setup"
	"github.com/reprosign/reprosign/internal/service/program"
)

func (a *app) upgradeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "upgrade",
		Short: "Update the services that an earlier version of init created",
		Long: `Update the systemd services that an earlier version of reprosign init created: the dashboard gets its own user.
The package runs this command when it is upgraded. Run it as root if you installed the programs in another way.`,
		Example: "  reprosign upgrade",
		Args:    program.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			a.argsParsed = true
			changed, err := setup.SeparateDashboard()
			if err != nil || len(changed) == 0 {
				return err
			}
			for _, file := range changed {
				a.printStep("ok", "updated "+file)
			}
			a.hint("to apply this: systemctl daemon-reload && systemctl try-restart reprosign-coordinator reprosign-dashboard")
			return nil
		},
	}
}
