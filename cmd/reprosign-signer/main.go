// Command reprosign-signer decides which releases may be signed, and signs them with the
// hardware security module or key service that its settings name. It receives its requests
// over the message bus.
//
//	$ reprosign-signer --config /etc/reprosign/signer.toml
//
// The settings are explained in deploy/config/signer.toml.
package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/signerd"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
)

func main() { os.Exit(daemon.Main(newCommand(os.Environ()))) }

func newCommand(environ []string) *cobra.Command {
	var cmd *cobra.Command
	run := func(ctx context.Context, s settings.Signer) error {
		return signerd.Serve(ctx, s, config.Source{File: cmd.Flag("config").Value.String()})
	}
	cmd = daemon.Command(environ, "reprosign-signer", "Decide which releases may be signed, and have the HSM sign them", signerd.Defaults(), run)
	cmd.AddCommand(daemon.CheckCommand(environ, "Check whether a signer could start with this configuration", signerd.Defaults(), signerd.Check))
	cmd.AddCommand(certifyCommand(environ), certifySecureBootCommand(environ), importCommand(environ), keyCommand(environ))
	return cmd
}
