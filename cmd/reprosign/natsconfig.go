package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

func (a *app) natsConfigCommand() *cobra.Command {
	var o bus.ServerOptions
	cmd := &cobra.Command{
		Use:   "nats-config POLICY",
		Short: "Print the NATS configuration for the parties of a policy",
		Long: `Print the configuration of the NATS server for the parties of a policy, in YAML or signed: their nkeys, and what
each party may publish and receive. It is for one policy only; with reprosign join --role bus, a server follows by itself.

--accounts-only prints only the accounts, to be included in the configuration of a cluster. That configuration
must set max_payload to at least 4 MiB + 4 KiB and must have a jetstream block.`,
		Example: `  reprosign nats-config policy.json --listen 0.0.0.0:4222 --store-dir /var/lib/nats >/etc/nats/reprosign.conf
  reprosign nats-config policy.json --accounts-only >/etc/nats/accounts.conf`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(_ context.Context, args []string) error {
			p, err := policyedit.Read(args[0])
			if err != nil {
				return err
			}
			if p.Envelope == nil {
				a.Warnf("the policy is not signed; the coordinator will not know these parties")
			} else if _, err := policy.Pin(p.Envelope); err != nil {
				return failure.Advise(err, "reprosign policy check %s shows whose signatures are missing", args[0])
			}
			text, err := bus.ServerConfig(&p.Policy, o)
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(a.Stdout, text)
			return err
		}),
	}
	cmd.Flags().BoolVar(&o.AccountsOnly, "accounts-only", false, "print only the accounts")
	cmd.Flags().StringVar(&o.Listen, "listen", "", "address for clients, host:port (default 127.0.0.1:4222)")
	cmd.Flags().StringVar(&o.WebSocket, "websocket", "", "address for clients over WebSocket, host:port")
	cmd.Flags().StringVar(&o.StoreDir, "store-dir", "", "directory for stored messages")
	durationFlag(cmd, &o.SyncInterval, "sync-interval", 0, "how long messages may stay in memory before they are written to disk; 0 writes each at once")
	cmd.Flags().StringVar(&o.TLSCert, "tls-cert", "", "file with the server's TLS certificate (PEM)")
	cmd.Flags().StringVar(&o.TLSKey, "tls-key", "", "file with its key (PEM)")
	cmd.MarkFlagsRequiredTogether("tls-cert", "tls-key")
	return cmd
}
