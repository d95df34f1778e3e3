package main

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/cmd/internal/backends"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/operate/policyedit"
	"github.com/reprosign/reprosign/internal/status/policydiff"
)

func (a *app) policyCheckCommand() *cobra.Command {
	var previous, output string
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Check a policy and explain what it means",
		Long: `Check a policy, in YAML or signed, and explain in sentences what it means. For a signed policy, the command also
verifies the signatures of the policy's own admins, and with --previous those of the previous policy's admins.

With --previous the command also shows every member that changes. Changes that permit more come first, marked LOOSER.

A policy in YAML is refused if it has an architecture, a back-end or a kind of artifact that nothing can match. Settings
that are valid but unwise are shown as warnings. They do not change the exit status.`,
		Example: `  reprosign policy check policy.yaml
  reprosign policy check policy-2.json --previous policy-1.json`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			c, err := policyedit.Check(args[0], previous, backends.Names(), attest.At(time.Now()))
			if err != nil {
				return err
			}
			if c.Unusable != nil {
				a.warn("%v", c.Unusable)
			}
			if output == "json" {
				return errors.Join(a.printJSON(checkDocumentOf(c)), c.Err())
			}
			return a.printCheck(c)
		}),
	}
	cmd.Flags().StringVar(&previous, "previous", "", "file with the previous signed policy")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// policyCheckDocument says what a policy lacks, for programs. What it means is in the policy
// itself: reprosign policy show -o json.
type policyCheckDocument struct {
	Schema   string              `json:"schema"`
	Serial   uint64              `json:"serial"`
	Digest   attest.Digest       `json:"digest,omitzero"` // of a signed policy
	Format   uint64              `json:"format"`
	Issued   attest.Time         `json:"issued"`
	Expires  attest.Time         `json:"expires"`
	Signed   []string            `json:"signed"`  // admins that have signed
	Missing  int                 `json:"missing"` // signatures of its own admins
	Warnings []string            `json:"warnings"`
	Changes  []policydiff.Change `json:"changes,omitzero"` // with --previous
	Error    string              `json:"error,omitzero"`
}

func checkDocumentOf(c policyedit.Checked) policyCheckDocument {
	doc := policyCheckDocument{
		Schema: "reprosign/policy-check/v1", Serial: c.Serial, Format: c.Format(), Issued: c.Issued, Expires: c.Expires,
		Signed: append([]string{}, c.Tally.Signed...), Missing: c.Tally.Missing, Warnings: append([]string{}, c.Warnings...),
	}
	if c.Before != nil {
		doc.Changes = policydiff.Compare(&c.Before.Policy, &c.Policy)
	}
	if c.Envelope != nil {
		doc.Digest = c.Envelope.Digest()
	}
	if err := c.Err(); err != nil {
		doc.Error = words.Plain(err.Error())
	}
	return doc
}

// printCheck explains a policy and its signatures, and returns the error that the check found.
func (a *app) printCheck(c policyedit.Checked) error {
	if c.BadPrevious != nil {
		return c.BadPrevious
	}
	explainPolicy(a.stdout, c.Policy)
	if c.Before != nil {
		a.explainChanges(a.stdout, c.Before.Policy, c.Policy)
	} else {
		a.hintPrevious(c.Policy)
	}
	for _, w := range c.Warnings {
		a.warn("%s", w)
	}
	if c.Envelope == nil {
		a.hint("the policy is not signed; use reprosign policy sign")
		return nil
	}
	a.print("Signed by %s.", cmp.Or(strings.Join(c.Tally.Signed, ", "), "none of its admins"))
	if c.Unverified != nil || c.Before == nil {
		return c.Unverified
	}
	a.print("Follows policy %d, whose admins have signed it too.", c.Before.Serial)
	if first, last := c.Before.Serial+1, c.Serial-1; first == last {
		a.print("Policy %d is between them and is not shown.", first)
	} else if first < last {
		a.print("Policies %d to %d are between them and are not shown.", first, last)
	}
	return nil
}
