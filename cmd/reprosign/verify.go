package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/verifycmd"
)

func (a *app) verifyCommand() *cobra.Command {
	cmd, action := verifycmd.New("reprosign verify")
	cmd.RunE = a.runE(func(ctx context.Context, args []string) error {
		return action(ctx, verifycmd.Program{Console: &a.Console, Settings: a.verifySettings(), Progress: a.showProgress()}, args)
	})
	a.addSettingFlags(cmd, "trust")
	return cmd
}

func (a *app) verifySettings() verifycmd.Settings {
	return verifycmd.Settings{Trust: a.settings.Trust, Dashboard: a.settings.Dashboard}
}
