package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/policydiff"
)

// renewal is how long before a policy ends its admins should be reminded.
const renewal = 30 * 24 * time.Hour

func (a *app) policyCheckCommand() *cobra.Command {
	var previous, output string
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Check a policy and explain what it means",
		Long: `Check a policy, in YAML or signed, and explain in sentences what it means. For a signed policy, the command also
verifies the signatures of the policy's own admins, and with --previous those of the admins before.

With --previous the command also shows every member that changes. Changes that permit more come first, marked LOOSER.

A policy in YAML is refused if it has an architecture, a back-end or a kind of artifact that nothing can match. Settings
that are valid but unwise are shown as warnings. They do not change the exit status.`,
		Example: `  reprosign policy check policy.yaml
  reprosign policy check policy-2.json --previous policy-1.json`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			if err := oneOf("output", output, "text", "json"); err != nil {
				return err
			}
			p, err := readPolicy(args[0])
			if err != nil {
				return err
			}
			if useless := unusable(p.Policy); useless != nil && p.envelope == nil {
				return failure.Advise(fmt.Errorf("%s: %w", args[0], errors.Join(useless...)), "as it stands, no release could ever match; signed policies are not refused for this, so correct it before the admins sign")
			} else if useless != nil {
				a.warn("%v", errors.Join(useless...))
			}
			warnings := unwise(p.Policy, attest.At(time.Now()))
			before, err := readPrevious(p.Policy, previous)
			if output == "json" {
				return a.printCheck(p, before, warnings, err)
			}
			if err != nil {
				return err
			}
			explainPolicy(a.stdout, p.Policy)
			if before != nil {
				a.explainChanges(a.stdout, before.Policy, p.Policy)
			} else {
				a.hintPrevious(p.Policy)
			}
			for _, w := range warnings {
				a.warn("%s", w)
			}
			return a.checkSignatures(p, before)
		}),
	}
	cmd.Flags().StringVar(&previous, "previous", "", "the signed policy before this one")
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

// printCheck prints the result for programs; err is why the policy before could not be used.
func (a *app) printCheck(p draft, before *draft, warnings []string, err error) error {
	m := missingOf(p.Admins, p.envelope)
	doc := policyCheckDocument{
		Schema: "reprosign/policy-check/v1", Serial: p.Serial, Format: p.Format(), Issued: p.Issued, Expires: p.Expires,
		Signed: append([]string{}, m.signed...), Missing: m.count, Warnings: append([]string{}, warnings...),
	}
	if before != nil {
		doc.Changes = policydiff.Compare(&before.Policy, &p.Policy)
	}
	if p.envelope != nil {
		doc.Digest = p.envelope.Digest()
		err = errors.Join(err, followed(p, before))
	}
	if err != nil {
		doc.Error = plain(err.Error())
	}
	return errors.Join(a.printJSON(doc), err)
}

// followed verifies the signatures under a policy, and those of the admins before it if the
// policy before is known.
func followed(p draft, before *draft) error {
	if _, err := policy.Pin(p.envelope); err != nil || before == nil {
		return err
	}
	chain, err := policy.Pin(before.envelope)
	if err != nil {
		return fmt.Errorf("--previous: %w", err)
	}
	return chain.Add(p.envelope)
}

func (a *app) checkSignatures(p draft, before *draft) error {
	if p.envelope == nil {
		a.hint("the policy is not signed; use reprosign policy sign")
		return nil
	}
	m := missingOf(p.Admins, p.envelope)
	a.print("Signed by %s.", list(m.signed, "none of its admins"))
	err := followed(p, before)
	if err != nil && m.count > 0 {
		return failure.Advise(err, "%d more of: %s", m.count, strings.Join(m.idle, ", "))
	}
	if err == nil && before != nil {
		a.print("Follows policy %d, whose admins have signed it too.", before.Serial)
		if first, last := before.Serial+1, p.Serial-1; first == last {
			a.print("Policy %d lies between them and is not shown.", first)
		} else if first < last {
			a.print("Policies %d to %d lie between them and are not shown.", first, last)
		}
	}
	return err
}

// unwise lists what is valid but may surprise.
func unwise(p policy.Policy, now attest.Time) []string {
	var w []string
	add := func(format string, args ...any) { w = append(w, fmt.Sprintf(format, args...)) }
	if p.Insecure {
		add("the policy is insecure: everything that it leads to will say so")
	}
	switch {
	case now >= p.Expires:
		add("the policy has expired; nothing is signed under it")
	case now.Add(renewal) >= p.Expires:
		add("the policy expires in %d days; its successor must be signed before", (p.Expires-now)/(24*60*60))
	case now < p.Issued:
		add("the policy is not in force before %v", p.Issued)
	}
	switch {
	case p.Witnesses.IsZero():
		add("the log has no witnesses: every verdict will say unwitnessed")
	case !p.Witnessed():
		add("%d witnesses may all be of %s or of one other operator: every verdict will say unwitnessed", p.Witnesses.Quorum, p.Log.Operator)
	case p.Witnesses.Quorum == len(p.Witnesses.Keys):
		add("all %d witnesses must cosign: one that is away stops every release", p.Witnesses.Quorum)
	}
	if len(p.Admins.Keys) == p.Admins.Threshold {
		add("all admins must sign: the loss of one key ends the policy's renewal")
	}
	for i := range p.Rebuilders {
		if r := &p.Rebuilders[i]; r.ValidUntil < p.Expires {
			add("the key of rebuilder %s ends at %v, before the policy does", r.Key.Name(), r.ValidUntil)
		}
	}
	for i := range p.Suites {
		s := &p.Suites[i]
		if m := p.Operators(s); m == s.Threshold {
			add("suite %s needs all of its %d operators: one that is away stops every release", s.Name, m)
		}
	}
	return w
}

// list joins words, or says what it means that there are none.
func list(words []string, none string) string {
	if len(words) == 0 {
		return none
	}
	return strings.Join(words, ", ")
}
