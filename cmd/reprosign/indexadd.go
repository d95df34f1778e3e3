package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/setup"
)

const (
	ruleHelp        = "which packages need a decision: none (report), those that are new, or all (default report)"
	publishedAsHelp = "name that clients know: the Codename or Suite for apt, the database's name for pacman"
)

// withIndexChanges adds the commands that change the indexes of the policy.
func (a *app) withIndexChanges(index *cobra.Command) *cobra.Command {
	index.AddCommand(a.indexAddCommand(), a.indexRuleCommand())
	return index
}

func (a *app) indexAddCommand() *cobra.Command {
	var f additionFlags
	var suite string
	var x policy.Index
	cmd := &cobra.Command{
		Use:   "add NAME --repository apt|pacman --key KEY…",
		Short: "Add an index to a suite, with a signing key of its own",
		Long: `Add the index of an apt or pacman repository to a suite, and print the entry for its clients. NAME is its name in the
policy. For pacman it is also the name of the database, unless you give --published-as.

` + additionHelp,
		Example: `  reprosign index add apt --repository apt --suite testing --published-as trixie --key alice.pem
  reprosign index add core --repository pacman --architecture x86_64 --import-key old.key --key alice.pem`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			x.Name = args[0]
			return a.withResult(f.output, func() (any, error) { return a.addIndex(ctx, f, suite, x) })
		}),
	}
	flags := cmd.Flags()
	flags.StringVar((*string)(&x.Format), "repository", "", "format of the repository: apt or pacman")
	flags.StringVar(&suite, "suite", "", "suite that it belongs to (default the only one)")
	flags.StringVar((*string)(&x.Rule), "rule", "", ruleHelp)
	flags.StringVar(&x.PublishedAs, "published-as", "", publishedAsHelp)
	flags.StringVar(&x.Architecture, "architecture", "", "architecture of a pacman database, such as x86_64 (default that of the first one)")
	a.additionFlags(cmd, &f)
	return cmd
}

func (a *app) addIndex(ctx context.Context, f additionFlags, suite string, x policy.Index) (*editDocument, error) {
	if err := oneOf("repository", string(x.Format), string(policy.IndexApt), string(policy.IndexPacman)); err != nil {
		return nil, err
	}
	current, err := a.policyInForce(ctx, f.edit.previous)
	if err != nil {
		return nil, err
	}
	if suite == "" && len(current.Suites) > 1 {
		return nil, failure.Usagef("policy %d has %d suites; name one with --suite", current.Serial, len(current.Suites))
	}
	s, err := current.Suite(cmp.Or(suite, current.Suites[0].Name))
	if err != nil {
		return nil, failure.Usagef("--suite: %w", err)
	}
	add := addition{
		what:  fmt.Sprintf("index %s of suite %s", x.Name, s.Name),
		suite: s.Name,
		key:   func(owner string) setup.SigningKey { return setup.IndexKey(s.Name, x.Name, owner) },
		apply: func(p *policy.Policy, key setup.Signing) error { return setup.AddIndex(p, s.Name, x, key) },
	}
	if there, err := s.Index(x.Name); err == nil {
		if !fits(*there, x) {
			return nil, failure.Advise(failure.Usagef("policy %d has %s already, and the flags say something else", current.Serial, add.what),
				"reprosign index rule changes its rule, reprosign policy edit all the rest")
		}
		c, _ := s.IndexCertificate(x.Name) // each index of a valid policy has one
		x, add.present = *there, []string{c.Fingerprint}
	} else if x.Publishers, err = a.publishersOf(f); err != nil {
		return nil, err
	}
	x.Rule = cmp.Or(x.Rule, setup.FirstRule)
	doc, c, err := a.add(ctx, f, current, add)
	if err != nil || c.File == "" {
		return doc, err
	}
	if f.shared && inUse(current, c) {
		a.print("Index %s shares its key. The certificate's file is named after the key's first use, and is right for this index too.", x.Name)
	}
	a.explainIndex(s.Name, x, indexKey{
		Certificate: c, given: f.givesKey(),
		signsPackages: slices.Contains(fileKeys(s), c.Fingerprint()),
	})
	return doc, nil
}

// fits reports whether an index has all that the flags say.
func fits(x, flags policy.Index) bool {
	return x.Format == flags.Format && x.Rule == cmp.Or(flags.Rule, x.Rule) &&
		x.PublishedAs == cmp.Or(flags.PublishedAs, x.PublishedAs) && x.Architecture == cmp.Or(flags.Architecture, x.Architecture)
}

// indexKey is the key that signs an index.
type indexKey struct {
	setup.Certificate

	given         bool // it is not new, so clients may trust it already
	signsPackages bool
}

// explainIndex prints the entry for clients, and says what the rule does not protect.
func (a *app) explainIndex(suite string, x policy.Index, k indexKey) {
	who := "Clients"
	if k.given && (x.Format == policy.IndexApt || k.signsPackages) { // pacman may check the packages too
		a.print("Existing clients that trust this key change nothing.")
		who = "New clients"
	}
	a.print("%s need the certificate %s, and this entry with your URL:", who, shellWord(k.File))
	for _, line := range setup.ClientEntry(suite, x, k.File, k.PrimaryFingerprint(), k.signsPackages) {
		a.print("  %s", line)
	}
	if x.Rule == attest.IndexReport {
		a.warn("the rule is report, so the index is signed even if its packages are not rebuilt; reprosign index rule changes that")
	}
}

func (a *app) indexRuleCommand() *cobra.Command {
	var e policyEdit
	var name publisher.Name
	var output string
	cmd := &cobra.Command{
		Use:   "rule report|new|all --key KEY…",
		Short: "Change which packages of an index need a decision",
		Long: `Change the rule of an index, which says for which of its packages the signer needs a decision:

  report   for none; reprosign index check says which have none
  new      for those that the last signed index did not list
  all      for all

The command makes the next policy as reprosign policy edit does: it shows what changes, signs with the keys of --key,
and submits the policy when enough admins have signed.`,
		Example: `  reprosign index rule new --key alice.pem
  reprosign index rule all --suite stable --index apt --key alice.pem --key bob.pem`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			return a.withResult(output, func() (any, error) { return a.setRule(ctx, e, name, attest.IndexRule(args[0])) })
		}),
	}
	cmd.Flags().StringVar(&name.Suite, "suite", "", "suite that the index belongs to")
	cmd.Flags().StringVar(&name.Index, "index", "", "name of the index in the policy (both are needed only if there are several)")
	a.signingFlags(cmd, &e)
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *app) setRule(ctx context.Context, e policyEdit, name publisher.Name, rule attest.IndexRule) (*editDocument, error) {
	current, err := a.policyInForce(ctx, e.previous)
	if err != nil {
		return nil, err
	}
	var all, found []string
	var suite string
	var index policy.Index
	for _, s := range current.Suites {
		for _, x := range s.Indexes {
			flags := "--suite " + s.Name + " --index " + x.Name
			all = append(all, flags)
			if cmp.Or(name.Suite, s.Name) == s.Name && cmp.Or(name.Index, x.Name) == x.Name {
				suite, index, found = s.Name, x, append(found, flags)
			}
		}
	}
	switch {
	case len(all) == 0:
		return nil, failure.Advise(failure.Usagef("policy %d has no index", current.Serial), "reprosign index add adds one")
	case len(found) == 0:
		missing := strings.TrimSpace("index " + name.Index)
		if name.Suite != "" {
			missing += " in suite " + name.Suite
		}
		return nil, failure.Advise(failure.Usagef("policy %d has no %s", current.Serial, missing), "name one that it has: %s", strings.Join(all, ", or "))
	case len(found) > 1:
		return nil, failure.Advise(failure.Usagef("policy %d has %d such indexes", current.Serial, len(found)), "say which: %s", strings.Join(found, ", or "))
	case index.Rule == rule:
		a.print("Nothing to do: index %s of suite %s has rule %s in policy %d.", index.Name, suite, rule, current.Serial)
		return edited(draft{Policy: current.Policy}, "", "submitted"), nil
	}
	return a.changePolicy(ctx, e, current, func(p *policy.Policy) error { return setup.SetRule(p, suite, index.Name, rule) })
}
