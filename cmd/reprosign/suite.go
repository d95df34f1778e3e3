package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/setup"
)

func (a *app) suiteCommand() *cobra.Command {
	return group("suite", "Add a suite to a running installation", a.suiteAddCommand())
}

func (a *app) suiteAddCommand() *cobra.Command {
	var f additionFlags
	var like string
	cmd := &cobra.Command{
		Use:   "add NAME --key KEY…",
		Short: "Add a suite, with a signing key of its own",
		Long: `Add a suite. It gets the rules of another suite, and a key of its own that signs its files. reprosign index add then
gives it a repository index.

` + additionHelp,
		Example: `  reprosign suite add testing --key alice.pem
  reprosign suite add testing --like stable --certificate /etc/reprosign/certificates/stable.asc --shared --key alice.pem`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			return a.withResult(f.output, func() (any, error) { return a.addSuite(ctx, f, args[0], like) })
		}),
	}
	cmd.Flags().StringVar(&like, "like", "", "suite whose rules it gets (default the first one)")
	a.additionFlags(cmd, &f)
	return cmd
}

func (a *app) addSuite(ctx context.Context, f additionFlags, name, like string) (*editDocument, error) {
	current, err := a.policyInForce(ctx, f.edit.previous)
	if err != nil {
		return nil, err
	}
	rules := &current.Suites[0]
	if like != "" {
		if rules, err = current.Suite(like); err != nil {
			return nil, failure.Usagef("--like: %w", err)
		}
	}
	publishers, err := a.publishersOf(f)
	if err != nil {
		return nil, err
	}
	add := addition{
		what: "suite " + name, suite: name, key: func(owner string) setup.SigningKey { return setup.SuiteKey(name, owner) },
		apply: func(p *policy.Policy, key setup.Signing) error {
			return setup.AddSuite(p, name, *rules, publishers, key)
		},
	}
	if s, err := current.Suite(name); err == nil {
		add.present = fileKeys(s)
	}
	doc, c, err := a.add(ctx, f, current, add)
	if err == nil && c.File != "" {
		a.print("Users verify the files of suite %s with %s.", name, shellWord(c.File))
	}
	return doc, err
}

// fileKeys returns the fingerprints of the keys that sign the files of a suite.
func fileKeys(s *policy.Suite) []string {
	var all []string
	for _, c := range s.Certificates {
		if c.Use == policy.UseArtifacts {
			all = append(all, c.Fingerprint)
		}
	}
	return all
}
