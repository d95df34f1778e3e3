package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/release/submit"
)

func (a *app) retryCommand() *cobra.Command {
	var flags submitFlags
	cmd := &cobra.Command{
		Use:   "retry RELEASE",
		Short: "Retry a release that was not signed",
		Long: `Retry a release that expired or ended in conflict, and print the new id. Fix the cause first. The new request has
the same content as the old request, including the files of --claim. If you run the command a second time, it only
prints the state of the new release. --urgent also makes a queued or open release urgent.

Only the publisher who made the old request can do this, with the same key. A withdrawn release cannot be retried.` + exactReleaseHelp,
		Example: `  reprosign retry "$RELEASE" --wait --trust trust.json`,
		Args:    cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			t, err := query.ParseName(args[0])
			if err != nil {
				return fmt.Errorf("release id: %w", err)
			}
			c, err := a.publisherFor(&flags)
			if err != nil {
				return err
			}
			// The check of the sources needs the policy, which names the archive snapshots
			// from which they may be downloaded.
			if err := a.connectClient(ctx, c.Client, c.Sources != nil && a.settings.Trust != ""); err != nil {
				return err
			}
			defer c.Conn.Close()
			defer a.watchHealth(ctx, c.Conn)()
			if t, err = t.Resolve(ctx, c.Conn, query.ToChange, a.Notef); err != nil {
				return err
			}
			s, err := c.Retry(ctx, t.Digest)
			if err != nil {
				return err
			}
			return a.followSubmitted(ctx, c, submit.Batch{Releases: []submit.Submitted{s}}, flags)
		}),
	}
	flags.define(cmd)
	a.sourceCheckFlag(cmd)
	a.addSettingFlags(cmd, append(busSettings, "key", "trust")...)
	return cmd
}
