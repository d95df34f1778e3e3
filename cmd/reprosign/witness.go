package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/client/logwatch"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
)

func (a *app) witnessCommand() *cobra.Command {
	defaults := logwatch.DefaultWitness()
	cmd := daemon.Command(environOf(a, defaults), "witness", "Cosign the checkpoints of logs", defaults,
		func(ctx context.Context, s settings.Witness) error {
			a.argsParsed = true
			return logwatch.RunWitness(ctx, s)
		})
	cmd.Long = `Cosign the checkpoints of logs (C2SP tlog-witness), for each log in the settings that asks for it.

A witness stores the largest tree of each log that it has cosigned, and cosigns only trees that continue it. It
stores this before it answers. Anybody can run a witness. It is most useful if its operator is independent of those
who run the log. Create the state directory once, with reprosign witness init, and never restore it from a backup.`
	cmd.Example = `  reprosign keygen --role witness --name witness.example.net --out witness.pem
  reprosign witness init --config witness.toml
  reprosign witness --config witness.toml`
	initCmd := daemon.Command(environOf(a, defaults), "init", "Create the state directory of a witness with a new key", defaults,
		func(_ context.Context, s settings.Witness) error {
			a.argsParsed = true
			key, err := logwatch.InitWitness(s)
			if err != nil {
				return err
			}
			a.Printf("%v", key)
			a.Donef("%s now belongs to this key; never restore it from a backup", s.State)
			return nil
		})
	initCmd.Example = `  reprosign witness init --config witness.toml`
	cmd.AddCommand(initCmd, checkCommandFor(a, "  reprosign witness check --config witness.toml", "Check whether a witness could start with this configuration", defaults, logwatch.CheckWitness))
	return cmd
}
