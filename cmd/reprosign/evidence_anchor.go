package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/service/program"
)

func (a *app) evidenceAnchorCommand() *cobra.Command {
	var key, origin, output string
	cmd := &cobra.Command{
		Use:   "anchor ANCHOR BUNDLE --key FILE --origin NAME",
		Short: "Check that another log contains a decision",
		Long: `Check that another transparency log contains the decision of an evidence bundle. ANCHOR is the file that the
release's page links to: a Sigstore bundle with the proof of the other log. Get that log's public key (PEM) and its
origin, which is the first line of its checkpoints, from its operators. The evidence bundle is verified first,
except for the files.`,
		Example: `  reprosign evidence anchor hello.anchor.sigstore.json hello.evidence.json --trust trust.json \
    --key rekor.pem --origin rekor.example.org`,
		Args: cobra.ExactArgs(2),
		RunE: a.do(func(_ context.Context, args []string) error {
			trust, err := a.trust()
			if err != nil {
				return err
			}
			log, err := config.LoadPublicKey(key, origin)
			if err != nil {
				return err
			}
			at, err := verify.Anchor(args[0], args[1], trust, log)
			if err != nil {
				return a.explainEvidence(err, args[1])
			}
			if output == "json" {
				return a.printJSON(anchorDocument{"reprosign/anchor/v1", at})
			}
			a.print("the decision on release %s is entry %d of %s, in a tree of %d", at.Release.Short(), at.Index, at.Log, at.TreeSize)
			return nil
		}),
	}
	cmd.Flags().StringVar(&key, "key", "", "file with the other log's public key (PEM)")
	cmd.Flags().StringVar(&origin, "origin", "", "origin of the other log")
	outputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust")
	program.Require(cmd, "key", "origin")
	return cmd
}

type anchorDocument struct {
	Schema string `json:"schema"`
	verify.Anchored
}
