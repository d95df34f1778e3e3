package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
)

type votesDocument struct {
	Schema  string        `json:"schema"`
	Release attest.Digest `json:"release"`
	Votes   []verify.Vote `json:"votes"`
}

func (a *app) evidenceVotesCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "votes FILE --trust FILE",
		Short: "Check who voted for what in a release",
		Long: `Check the signatures of all statements that rebuilders made about a release, and print what they built. FILE
comes from the release's page on the dashboard. This works for releases that ended without a decision, too.

This does not prove that the file contains all statements. Evidence bundles prove more; they exist for decided releases.`,
		Example: `  curl -O "$DASHBOARD/api/v1/releases/$RELEASE/votes"
  reprosign evidence votes votes --trust trust.json`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			trust, err := a.trust()
			if err != nil {
				return err
			}
			release, votes, err := verify.Votes(args[0], trust)
			if err != nil {
				return err
			}
			if output == "json" {
				return a.printJSON(votesDocument{"reprosign/votes/v1", release, votes})
			}
			a.print("Verified: %s about release %v.", words.Count(len(votes), "statement"), release)
			for _, vote := range votes {
				a.print("  %s of %s: %s", vote.Rebuilder, vote.Operator, vote.Outcome)
				for _, f := range vote.Artifacts {
					a.print("    %v  %s", f.SHA256, f.Name)
				}
			}
			return nil
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust")
	return cmd
}
