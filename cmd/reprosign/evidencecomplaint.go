package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
)

func (a *app) evidenceComplaintCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "complaint COMPLAINT BUNDLE --trust POLICY",
		Short: "Check a rebuilder's complaint about a decision",
		Long: `Check a rebuilder's complaint that a decision leaves out one of its statements, although the coordinator had
confirmed with its signature that the statement counts. COMPLAINT is a file from the spool of the agent; receipt
and statement are in it. BUNDLE is the evidence of the release, which is verified first, except for the files. It may
be the evidence of a decision that the log's witnesses saw too late, if nothing was signed on it.

A justified complaint proves that the decision was made without a statement that counted. It does not prove whose
fault that was, or that the decision would have been different.`,
		Example: `  reprosign evidence complaint complaint.json hello.evidence.json --trust policy.json`,
		Args:    cobra.ExactArgs(2),
		RunE: a.do(func(_ context.Context, args []string) error {
			if err := oneOf("output", output, "text", "json"); err != nil {
				return err
			}
			trust, err := a.trust()
			if err != nil {
				return err
			}
			b, err := readBundle(args[1])
			if err != nil {
				return err
			}
			report, err := evidence.Reevaluate(b, trust)
			if err != nil {
				return err
			}
			q, err := readComplaint(args[0])
			if err != nil {
				return err
			}
			c, err := policy.Dispute{
				Policy: report.Policy, Opening: b.Opening, Request: b.Request, Decision: b.Decision.Envelope,
				Complaint: q.Complaint, Receipt: q.Receipt, Statement: q.Statement, Listed: b.Votes,
			}.Judge()
			if err != nil {
				return failure.Newf(failure.Unverified, "%s: %w", args[0], err)
			}
			return a.printComplaint(c, q.Statement, report, output)
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	a.takes(cmd, "trust")
	return cmd
}

// complaintDocument is a justified complaint, for programs.
type complaintDocument struct {
	Schema    string         `json:"schema"`
	Release   attest.Digest  `json:"release"`
	Rebuilder string         `json:"rebuilder"`
	Statement attest.Digest  `json:"statement"` // that the decision leaves out
	Outcome   attest.Outcome `json:"outcome"`
	Dissents  bool           `json:"dissents"` // the statement is a vote for other files than the decided ones
	TooLate   bool           `json:"too_late"` // nothing may be signed on the decision
}

// printComplaint prints what a justified complaint is about, and what the
// decision does not say for lack of the statement.
func (a *app) printComplaint(c attest.Complaint, statement *attest.Envelope, report *evidence.Report, output string) error {
	s, err := attest.ParseRebuild(statement.Payload)
	if err != nil {
		return err
	}
	dissents := s.Outcome == attest.Built && s.Set != report.Decision.Set
	if output == "json" {
		return a.printJSON(complaintDocument{
			Schema: "reprosign/complaint/v1", Release: c.Release, Rebuilder: c.Rebuilder, Statement: c.Statement,
			Outcome: s.Outcome, Dissents: dissents, TooLate: report.TooLate != nil,
		})
	}
	if report.TooLate != nil {
		a.printStep("note", "nothing may be signed on this decision: "+report.TooLate.Error())
	}
	a.print("justified: the decision on release %s leaves out a statement of %s that was counted", c.Release.Short(), c.Rebuilder)
	switch {
	case dissents:
		a.print("  it is a vote for OTHER files than the decided ones: dissent was hidden")
	case s.Outcome == attest.Built:
		a.print("  it is a vote for the decided files")
	default:
		a.print("  it reports %s", s.Outcome)
	}
	return nil
}

func readComplaint(path string) (bus.ComplainRequest, error) {
	data, err := config.ReadJSON(path, bus.MaxRequest)
	if err != nil {
		return bus.ComplainRequest{}, err
	}
	q, err := bus.DecodeComplaint(data)
	if err != nil {
		return q, failure.Newf(failure.Unverified, "%s: %w", path, err)
	}
	return q, nil
}
