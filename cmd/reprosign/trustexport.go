package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/export"
)

func (a *app) trustExportCommand() *cobra.Command {
	var options export.Options
	var to exportFlags
	cmd := &cobra.Command{
		Use:   "export --trust FILE --dir DIR",
		Short: "Write the keys that you trust to files for other tools",
		Long: `Write the keys that you trust to files that other tools read, and print the names of the files:

  trust.json             for reprosign verify
  trusted_root.json      the log's key, for cosign
  statement-SIGNER.pub   a signer's key, for cosign
  tlog-policy            the log and its witnesses (C2SP tlog-policy), for tools that check tlog-proofs
  SUITE.pgp              the OpenPGP certificates that sign the files of a suite, for gpg, sqv and pacman
  SUITE.INDEX.pgp        the OpenPGP certificate that signs an index, for apt and pacman
  README                 what a check with each tool proves, and what it does not

All of this comes from the trust file, except for the OpenPGP certificates: a policy contains only their
fingerprints. Give them as files (--certificate), or as evidence of a release or an index (--bundle). The
evidence is verified first, and the keys are then those of the newest policy in it.

Distribute these files over a channel that people already trust, and never together with the evidence.`,
		Example: `  reprosign trust export --trust policy.json --certificate stable.pgp --dir trust
  reprosign trust export --trust policy.json --bundle hello.evidence.json --dir trust`,
		Args: cobra.NoArgs,
		RunE: a.do(func(context.Context, []string) error {
			if err := oneOf("output", to.output, "text", "json"); err != nil {
				return err
			}
			trust, err := a.trust()
			if err != nil {
				return err
			}
			files, missing, err := export.Trust(trust, options)
			if err != nil {
				return err
			}
			for _, m := range missing {
				a.warn("suite %s: the certificate with signing key %s is missing; give it with --certificate", m.Suite, m.Fingerprint)
			}
			return a.writeExport(to, files)
		}),
	}
	cmd.Flags().StringArrayVar(&options.Certificates, "certificate", nil, "file with an OpenPGP certificate; may be given several times")
	cmd.Flags().StringVar(&options.Bundle, "bundle", "", "evidence to take the OpenPGP certificates from")
	cmd.Flags().StringVar(&options.LogURL, "log-url", "", "URL of the log, for the tlog-policy (default none)")
	to.define(cmd)
	a.takes(cmd, "trust")
	return cmd
}
