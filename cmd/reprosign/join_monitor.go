package main

import (
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/setup"
)

func (f *joinFlags) defineMonitor(cmd *cobra.Command) {
	o := &f.Monitor
	cmd.Flags().StringSliceVar(&o.Dashboards, "dashboard", nil, "`URLs` of more dashboards than the invitation names, separated by commas; the monitor reads whichever answers")
	cmd.Flags().StringSliceVar(&o.HSMCounts, "hsm-count", nil, "`URLs` of the metrics of all signers, separated by commas, to compare the HSM's count with the log")
	secretFileFlag(cmd, &o.Webhook, "webhook", "`file` of mode 0600 with the URL to which alarms are posted (default none)")
}

func (a *app) explainJoinedMonitor(setup.Joined) {
	a.Notef("the monitor checks the log from its start; once the admins have added it, reprosign doctor shows its alarms on every machine")
}
