package main

import (
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/setup"
)

func (f *joinFlags) defineBus(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Bus.Certificate, "tls-cert", "", "file with this host's new or renewed TLS certificate (PEM); leave it out for a NATS server that you run yourself")
	cmd.Flags().StringVar(&f.Bus.Key, "tls-key", "", "file with the key of that certificate (PEM)")
	cmd.MarkFlagsRequiredTogether("tls-cert", "tls-key")
}

// explainJoinedBus prints how to add the parties' accounts to a NATS server that the
// operator runs. It prints nothing if reprosign join has installed the server.
func (a *app) explainJoinedBus(j setup.Joined) {
	if j.RunsNATS() {
		return
	}
	a.Printf("")
	a.Printf("Replace the accounts and users in the configuration of your NATS server by this line, and restart the server:")
	// The prefix makes the absolute path relative to /etc/nats.
	a.Printf("  include %q", "../.."+j.BusAccounts())
	a.Notef("NATS reads that path from the directory of its configuration, here /etc/nats")
}
