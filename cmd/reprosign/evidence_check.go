package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/service/daemon"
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
		RunE: a.runE(func(_ context.Context, args []string) error {
			trust, err := a.trust()
			if err != nil {
				return err
			}
			log, err := config.LoadPublicKey(key, origin)
			if err != nil {
				return err
			}
			anchored, err := verify.Anchor(args[0], args[1], trust, log)
			if err != nil {
				return a.explainEvidence(err, args[1])
			}
			if output == "json" {
				return a.PrintJSON(anchorDocument{"reprosign/anchor/v1", anchored})
			}
			a.Printf("the decision on release %s is entry %d of %s, in a tree of %d", anchored.Release.Short(), anchored.Index, anchored.Log, anchored.TreeSize)
			return nil
		}),
	}
	cmd.Flags().StringVar(&key, "key", "", "file with the other log's public key (PEM)")
	cmd.Flags().StringVar(&origin, "origin", "", "origin of the other log")
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust")
	daemon.Require(cmd, "key", "origin")
	return cmd
}

// anchorDocument is the JSON output of reprosign evidence anchor. An anchor proves that
// another transparency log contains a decision.
type anchorDocument struct {
	Schema string `json:"schema"`
	verify.Anchored
}

func (a *app) evidenceComplaintCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "complaint COMPLAINT BUNDLE --trust FILE",
		Short: "Check a rebuilder's complaint about a decision",
		Long: `Check a rebuilder's complaint that a decision leaves out one of its statements, although the coordinator had
confirmed with its signature that the statement counts. COMPLAINT is a file from the rebuilder's spool; receipt
and statement are in it. BUNDLE is the evidence of the release, which is verified first, except for the files. It may
be the evidence of a decision that the log's witnesses saw too late, if nothing was signed on it.

A justified complaint proves that the decision was made without a statement that counted. It does not prove whose
fault that was, or that the decision would have been different.`,
		Example: `  reprosign evidence complaint complaint.json hello.evidence.json --trust trust.json`,
		Args:    cobra.ExactArgs(2),
		RunE: a.runE(func(_ context.Context, args []string) error {
			trust, err := a.trust()
			if err != nil {
				return err
			}
			c, err := verify.Complaint(args[0], args[1], trust)
			if err != nil {
				return a.explainEvidence(err, args[1])
			}
			if output == "json" {
				return a.PrintJSON(complaintDocument{"reprosign/complaint/v1", c})
			}
			a.printComplaint(c)
			return nil
		}),
	}
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust")
	return cmd
}

// complaintDocument is the JSON output of reprosign evidence complaint. A complaint is a
// rebuilder's proof that a decision left out its statement.
type complaintDocument struct {
	Schema string `json:"schema"`
	verify.Justified
}

func (a *app) printComplaint(c verify.Justified) {
	if c.TooLate {
		a.PrintStep("note", "nothing may be signed on this decision: "+c.WhyLate)
	}
	a.Printf("justified: the decision on release %s leaves out a statement of %s that was counted", c.Release.Short(), c.Rebuilder)
	switch {
	case c.Dissents:
		a.Printf("  it is a vote for OTHER files than the decided ones: dissent was hidden")
	case c.Outcome == attest.Built:
		a.Printf("  it is a vote for the decided files")
	default:
		a.Printf("  it reports %s", c.Outcome)
	}
}

// votesDocument is the JSON output of reprosign evidence votes.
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
		RunE: a.runE(func(_ context.Context, args []string) error {
			trust, err := a.trust()
			if err != nil {
				return err
			}
			release, votes, err := verify.Votes(args[0], trust)
			if err != nil {
				return err
			}
			if output == "json" {
				return a.PrintJSON(votesDocument{"reprosign/votes/v1", release, votes})
			}
			a.Printf("Verified: %s about release %v.", words.Count(len(votes), "statement"), release)
			for _, vote := range votes {
				a.Printf("  %s of %s: %s", vote.Rebuilder, vote.Operator, vote.Outcome)
				for _, f := range vote.Artifacts {
					a.Printf("    %v  %s", f.SHA256, artifactname.Short(f.Name))
				}
			}
			return nil
		}),
	}
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust")
	return cmd
}
