package main

import (
	"bytes"
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/words"
)

// votesDocument is what verified votes say, for programs.
type votesDocument struct {
	Schema  string        `json:"schema"`
	Release attest.Digest `json:"release"`
	Votes   []signedVote  `json:"votes"`
}

type signedVote struct {
	Rebuilder string           `json:"rebuilder"`
	Operator  string           `json:"operator"`
	Outcome   attest.Outcome   `json:"outcome"`
	Set       attest.Digest    `json:"set,omitzero"` // of the artifacts
	Artifacts attest.Artifacts `json:"artifacts,omitzero"`
}

func (a *app) evidenceVotesCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "votes FILE --trust FILE",
		Short: "Check who voted for what in a release",
		Long: `Check the signatures of all statements that rebuilders made about a release, and print what they built. FILE
comes from the release's page on the dashboard. This works for releases that ended without a decision, too.

It is not proved that all statements are in the file. Evidence bundles prove more; they exist for decided releases.`,
		Example: `  curl -O "$DASHBOARD/api/v1/releases/$RELEASE/votes"
  reprosign evidence votes votes --trust policy.json`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			if err := oneOf("output", output, "text", "json"); err != nil {
				return err
			}
			trust, err := a.trust()
			if err != nil {
				return err
			}
			data, err := config.ReadFile(args[0], evidence.MaxBundle)
			if err != nil {
				return err
			}
			v, err := evidence.ParseVotes(bytes.TrimSpace(data))
			if err != nil {
				return unreadable(err)
			}
			votes, err := v.Verify(trust)
			if err != nil {
				return failure.Newf(failure.Unverified, "votes not verified: %w", err)
			}
			doc := votesDocument{Schema: "reprosign/votes/v1", Release: v.Opening.Digest(), Votes: []signedVote{}}
			for _, vote := range votes {
				doc.Votes = append(doc.Votes, signedVote{plain(vote.Rebuilder), plain(vote.Operator), vote.Outcome, vote.Set, vote.Artifacts})
			}
			if output == "json" {
				return a.printJSON(doc)
			}
			a.print("Verified: %s about release %v.", words.Count(len(votes), "statement"), doc.Release)
			for _, vote := range doc.Votes {
				a.print("  %s of %s: %s", vote.Rebuilder, vote.Operator, vote.Outcome)
				for _, f := range vote.Artifacts {
					a.print("    %v  %s", f.SHA256, f.Name)
				}
			}
			return nil
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	a.takes(cmd, "trust")
	return cmd
}
