package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/setup"
)

func (a *app) ciSecretCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "ci-secret",
		Short: "Print a publisher's or rebuilder's keys and configuration as one secret for CI",
		Long: `Print everything that a CI job needs to act as this publisher or rebuilder, as one line that GitHub and GitLab can store
and mask. It contains the party's two keys, the configuration, the trusted policy and the certificate of the bus, and never
an admin's key. The line is not encrypted, so whoever has it can publish or vote.

On the server, the command packs the publisher that reprosign init created. To pack a rebuilder for a scheduled job, pass
its rebuilder.toml with --config; see docs/reference/scheduled-rebuilders.md.

A job unpacks the line into any directory, with tr -cd 'A-Za-z0-9+/=' | base64 -d | tar -xz -C DIR. It then passes
--config DIR/config.toml to reprosign, or --config DIR/rebuilder.toml to reprosign-rebuilder.

The job follows later policies by itself. Create the secret again after you have replaced the trust file or have run join
again; docs/guides/ci.md says when that is necessary.`,
		Example: `  reprosign ci-secret | gh secret set PUBLISHER_SECRET --env release
  reprosign ci-secret --config ci/config.toml | gh secret set PUBLISHER_SECRET --env release
  reprosign ci-secret --config delta/rebuilder.toml | gh secret set REBUILDER_SECRET --env rebuilder`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			// app.runE would reject a rebuilder's file, whose settings belong to another
			// program.
			if setup.IsRebuilderSettings(a.config) {
				return a.printRebuilderSecret()
			}
			return a.runE(a.printPublisherSecret)(cmd, args)
		},
	}
}

func (a *app) printRebuilderSecret() error {
	a.argsParsed = true
	secret, err := setup.RebuilderSecret(a.config)
	if err != nil {
		return err
	}
	a.printSecret(secret)
	return nil
}

func (a *app) printPublisherSecret(ctx context.Context, _ []string) error {
	a.refreshTrust(ctx)
	trust, err := a.trust()
	if err != nil {
		return err
	}
	s := a.settings
	// On the server, the settings name the bus by an address that no CI job reaches.
	s.NATS.URL = setup.Place{Dir: a.installationDir("")}.PublicBus(s.NATS.URL)
	secret, err := setup.CISecret(s, trust)
	if err != nil {
		return err
	}
	a.printSecret(secret)
	return nil
}

func (a *app) printSecret(secret string) {
	if len(secret) > setup.MaxCISecret {
		a.Warnf("the secret has %d characters; GitLab accepts %d, and GitHub 48 KB", len(secret), setup.MaxCISecret)
		a.Hintf("if that is too long, store the keys as separate secrets, as the job for Zuul in docs/guides/ci.md does")
	}
	a.Printf("%s", secret)
}
