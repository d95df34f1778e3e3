package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/bushost"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
)

func (a *app) busCommand() *cobra.Command {
	defaults := bushost.Defaults()
	cmd := daemon.Command(environOf(a, defaults), "bus", "Keep the accounts of a separate NATS server in step with the policy", defaults,
		func(ctx context.Context, s settings.BusHost) error {
			// The command line is valid, so later errors need no usage hints.
			a.argsParsed = true
			return bushost.Run(ctx, s)
		})
	cmd.Long = `Keep the accounts of a separate NATS server in step with the policy. The command verifies each new policy, writes an
account for each party in it, and reloads the server. Removed parties are disconnected, and new parties can connect.

reprosign join --role bus installs this as a service beside each server.`
	cmd.Example = `  reprosign bus --config bus.toml`
	return cmd
}
