package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/client/verify"
)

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
		RunE: a.do(func(_ context.Context, args []string) error {
			trust, err := a.trust()
			if err != nil {
				return err
			}
			c, err := verify.Complaint(args[0], args[1], trust)
			if err != nil {
				return a.explainEvidence(err, args[1])
			}
			if output == "json" {
				return a.printJSON(complaintDocument{"reprosign/complaint/v1", c})
			}
			a.printComplaint(c)
			return nil
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust")
	return cmd
}

type complaintDocument struct {
	Schema string `json:"schema"`
	verify.Justified
}

func (a *app) printComplaint(c verify.Justified) {
	if c.TooLate {
		a.printStep("note", "nothing may be signed on this decision: "+c.WhyLate)
	}
	a.print("justified: the decision on release %s leaves out a statement of %s that was counted", c.Release.Short(), c.Rebuilder)
	switch {
	case c.Dissents:
		a.print("  it is a vote for OTHER files than the decided ones: dissent was hidden")
	case c.Outcome == attest.Built:
		a.print("  it is a vote for the decided files")
	default:
		a.print("  it reports %s", c.Outcome)
	}
}
