package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/operate/setup"
)

func (a *app) inviteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Print an invitation for another operator",
		Long: `Print an invitation for another operator, who uses it with reprosign join: the newest policy, and the address and
certificate of the message bus as in your own settings. Send it over a channel that nobody else can tamper with.

reprosign init and reprosign address write one too. Write a new one when the bus has moved to a server of its own.`,
		Example: `  reprosign invite >invitation.json`,
		Args:    cobra.NoArgs,
		RunE: a.do(func(ctx context.Context, _ []string) error {
			conn, err := a.connect(ctx)
			if err != nil {
				return err
			}
			defer conn.Close()
			newest, err := a.newestPolicy(ctx, conn)
			if err != nil {
				return err
			}
			data, err := setup.Invite(newest.Envelope, a.settings.NATS.URL, a.settings.NATS.CA)
			if err != nil {
				return err
			}
			_, err = a.stdout.Write(data)
			return err
		}),
	}
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}
