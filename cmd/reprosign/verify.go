package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/verifycmd"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/client/verify"
)

// withdrawalTimeout limits a query for the withdrawals of one release.
const withdrawalTimeout = 30 * time.Second

func (a *app) verifyCommand() *cobra.Command {
	cmd, action := verifycmd.New("reprosign verify")
	cmd.RunE = a.runE(func(ctx context.Context, args []string) error {
		return action(ctx, verifycmd.Program{Console: &a.Console, Settings: a.verifySettings(), Progress: a.showProgress(), FindWithdrawal: a.withdrawalFinder(ctx)}, args)
	})
	a.addSettingFlags(cmd, "trust", "dashboard")
	return cmd
}

func (a *app) verifySettings() verifycmd.Settings {
	return verifycmd.Settings{Trust: a.settings.Trust, Dashboard: a.settings.Dashboard}
}

// withdrawalFinder returns the function with which verify queries a server for withdrawals.
// Verification must work offline, so a server that fails is an error only with --dashboard.
// Otherwise the function warns, and sends no further query.
func (a *app) withdrawalFinder(ctx context.Context) func(verify.Signed) (string, error) {
	isOffline := a.settings.Dashboard == "" && a.settings.NATS.URL == ""
	return func(s verify.Signed) (string, error) {
		if isOffline {
			return "", nil
		}
		description, err := a.findWithdrawal(ctx, s)
		if err == nil {
			return description, nil
		}
		err = fmt.Errorf("cannot check for withdrawals: %w", err)
		if a.settingFlags.Changed("dashboard") {
			return "", failure.Advise(err, "check the URL; to verify offline, leave out --dashboard")
		}
		a.Warnf("%v", err)
		isOffline = true
		return "", nil
	}
}

// findWithdrawal queries the dashboard if --dashboard is given or if only a dashboard is
// configured, and otherwise a coordinator. It does not wait for a server that is unavailable.
func (a *app) findWithdrawal(ctx context.Context, s verify.Signed) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, withdrawalTimeout)
	defer cancel()
	if a.settingFlags.Changed("dashboard") || a.settings.NATS.URL == "" {
		dashboard, err := query.OpenDashboard(a.settings.Dashboard)
		if err != nil {
			return "", err
		}
		return dashboard.FindWithdrawal(ctx, s)
	}
	busConfig := a.busConfig()
	busConfig.Patience = 0
	conn, err := bus.Connect(ctx, busConfig)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return query.FindWithdrawal(ctx, conn, s)
}
