package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// statusDocument is the output of the status command: the repositories whose packages are
// verified before installation, and the last installation that the check refused.
type statusDocument struct {
	Schema       string                 `json:"schema"`
	Repositories []*installcheck.Status `json:"repositories"`
	LastRefusal  *installcheck.Refusal  `json:"lastRefusal,omitzero"`
}

func (a *app) statusCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show which repositories are verified",
		Long: `Show each enabled repository with its settings and its newest policy, and the last transaction that the check
has refused. The exit status is 1 if there is a problem, such as a hook that does not run or a refused index. It
requires no network, and no root unless the package manager's configuration is secret.`,
		Args: namedArgs(),
	}
	console.OutputFlag(cmd, &output, "text", "json")
	return a.withMachine(cmd, func(ctx context.Context, m *installcheck.Machine, _ []string) error {
		all, err := m.Status(ctx)
		if err != nil {
			return err
		}
		refusal, err := m.LastRefusal()
		if err != nil {
			return err
		}
		document := statusDocument{"reprosign/verify-status/v1", all, refusal}
		if output == "json" {
			err = a.PrintJSON(document)
		} else {
			a.printStatusDocument(document)
		}
		if err != nil {
			return err
		}
		return checkProblems(all...)
	})
}

// checkProblems returns an error if any status has a problem.
func checkProblems(all ...*installcheck.Status) error {
	problems := 0
	for _, s := range all {
		problems += len(s.Problems)
	}
	if problems > 0 {
		return failure.Newf(failure.Failed, "found %s", words.Count(problems, "problem"))
	}
	return nil
}

func (a *app) printStatusDocument(d statusDocument) {
	if len(d.Repositories) == 0 {
		a.Printf("no repository is enabled")
	}
	for _, s := range d.Repositories {
		a.printStatus(s)
	}
	if d.LastRefusal != nil {
		a.printRefusal(d.LastRefusal)
	}
}

func (a *app) printRefusal(r *installcheck.Refusal) {
	a.Printf("the last refused transaction of %s was at %v: %s", r.Manager, r.At, r.Reason)
	for _, p := range r.Packages {
		a.Printf("  %s: %s", strings.TrimSpace(p.Name+" "+p.Version), p.Reason)
	}
	if r.NextPassed != 0 {
		a.Printf("  a later transaction passed at %v", r.NextPassed)
	}
}

func (a *app) printStatus(s *installcheck.Status) {
	// s.Operators is the user's own minimum, and s.Threshold is the policy's.
	required := words.Count(max(s.Operators, s.Threshold), "operator")
	if s.Witnessed {
		required += " and independent witnesses"
	}
	onFailure := "refused"
	if s.Warn {
		onFailure = "reported, and installed"
	}
	a.Printf("%s: %s repository %s, suite %s", s.Name, s.Manager, s.Location, s.Suite)
	a.Printf("  trusts policy %d of %s, with the checksum %v", s.Policy, s.Log, s.Checksum)
	a.Printf("  requires %s; a package that fails the check is %s", required, onFailure)
	switch s.RefuseExempt {
	case installcheck.RefuseNames:
		a.Printf("  accepts no exemption by name")
	case installcheck.RefuseAll:
		a.Printf("  accepts no exemption")
	}
	for _, file := range s.Allowed {
		a.Printf("  allows the file %v", file)
	}
	for _, warning := range s.Warnings {
		a.PrintStep("warning", warning)
	}
	for _, problem := range s.Problems {
		a.PrintStep("problem", problem)
	}
}
