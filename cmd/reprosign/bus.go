package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/operate/bushost"
	"github.com/reprosign/reprosign/internal/service/program"
	"github.com/reprosign/reprosign/internal/service/settings"
)

func (a *app) busCommand() *cobra.Command {
	defaults := bushost.Defaults()
	cmd := program.Command(environOf(a, defaults), "bus", "Have a separate NATS server follow the policy", defaults,
		func(ctx context.Context, s settings.BusHost) error {
			a.argsParsed = true
			return bushost.Run(ctx, s)
		})
	cmd.Long = `Have a separate NATS server follow the policy: verify each new one, write the accounts of its parties, and reload the
server. Removed parties are disconnected, and new ones get in.

reprosign join --role bus installs this as a service beside each server.`
	cmd.Example = `  reprosign bus --config bus.toml`
	return cmd
}
