package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/operate/setup"
)

func (a *app) ciSecretCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "ci-secret",
		Short: "Print a publisher's keys and configuration as one secret for CI",
		Long: `Print everything that a CI job needs to act as this publisher, as one line that GitHub and GitLab can store and mask.
It contains the publisher's two keys, the configuration, the trusted policy and the certificate of the bus, and no other file.
The line is not encrypted, so whoever has it can publish.

On the server, the command packs the publisher that reprosign init created. It never packs an admin's key.

A job unpacks the line into any directory, with tr -cd 'A-Za-z0-9+/=' | base64 -d | tar -xz -C DIR, and passes
--config DIR/config.toml to reprosign.

The job follows later policies by itself. Create the secret again after you have replaced the trust file or have run join
again; docs/guides/ci.md says when that is necessary.`,
		Example: `  reprosign ci-secret | gh secret set PUBLISHER_SECRET --env release
  reprosign ci-secret --config ci/config.toml | gh secret set PUBLISHER_SECRET --env release`,
		Args: cobra.NoArgs,
		RunE: a.do(func(context.Context, []string) error {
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
			if len(secret) > setup.MaxCISecret {
				a.Warnf("the secret has %d characters; GitLab accepts %d, and GitHub 48 KB", len(secret), setup.MaxCISecret)
				a.Hintf("if that is too long, store the keys as separate secrets, as the job for Zuul in docs/guides/ci.md does")
			}
			a.Printf("%s", secret)
			return nil
		}),
	}
}
