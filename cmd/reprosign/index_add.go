package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

const (
	ruleHelp        = "which packages must be rebuilt: report (none), new or all"
	publishedAsHelp = "name that clients know: the Codename or Suite for apt, the database's name for pacman"
	ownKeyHelp      = `

Without --key, it signs with the admin key that reprosign init or reprosign join stored beside the configuration.
With --out and without --key, it only writes the unsigned policy.`
)

func (a *app) indexAddCommand() *cobra.Command {
	var f additionFlags
	var suite string
	var newIndex policy.Index
	cmd := &cobra.Command{
		Use:   "add [NAME] --repository apt|pacman|rpm",
		Short: "Add an index to a suite, with a signing key of its own",
		Long: `Add the index of a repository to a suite, and say what its clients need. NAME is its name in the policy, by default
the format. For pacman it is also the name of the database, unless you pass --published-as.

An index for rpm serves dnf and zypper, and has the suite sign rpm headers.

` + additionHelp + ownKeyHelp,
		Example: `  reprosign index add apt --repository apt --suite testing --published-as trixie
  reprosign index add --repository rpm
  reprosign index add core --repository pacman --architecture x86_64 --import-key old.key --key admin-1.pem`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			if newIndex.Format == "" {
				return failure.Usagef("--repository is required; pass %s", indexformat.Names())
			}
			if _, err := indexformat.Lookup(newIndex.Format); err != nil {
				return failure.Usagef("--repository: %w", err)
			}
			newIndex.Name = string(newIndex.Format)
			if len(args) > 0 {
				newIndex.Name = args[0]
			}
			// Without --key, sign with the stored admin key, unless --out asks for the
			// unsigned policy.
			f.proposal.ownKey = f.proposal.out == ""
			return a.withAddition(ctx, f, func(i setup.Installer, addition setup.Addition) (setup.Added, error) {
				return i.AddIndex(ctx, addition, suite, newIndex)
			}, func(added setup.Added) { a.explainClients(added.Repository) })
		}),
	}
	flags := cmd.Flags()
	flags.StringVar((*string)(&newIndex.Format), "repository", "", "format of the repository: "+indexformat.Names())
	flags.StringVar(&suite, "suite", "", "suite that it belongs to (default the only one)")
	flags.StringVar((*string)(&newIndex.Rule), "rule", "", ruleHelp+" (default the strictest rule in the policy; for a first index, as with reprosign init)")
	flags.StringVar(&newIndex.PublishedAs, "published-as", "", publishedAsHelp)
	flags.StringVar(&newIndex.Architecture, "architecture", "", "architecture of a pacman database, such as x86_64 (default the architecture of the first database)")
	a.defineAdditionFlags(cmd, &f)
	f.definePublisherFlag(cmd)
	return cmd
}

// explainClients prints the configuration that clients of the repository r need. It warns
// if the index has the rule report, under which no package needs to be rebuilt.
func (a *app) explainClients(r setup.Repository) {
	if r.SharesKey {
		a.Printf("Index %s shares its key. The certificate's file is named after the key's first use, and is right for this index too.", r.Index.Name)
	}
	who := "Clients"
	if r.KeepsClients {
		a.Printf("Existing clients that trust this key change nothing, if you publish in a copy of their repository.")
		who = "New clients"
	}
	if r.ClientConfig == nil {
		a.Printf("%s with dnf or zypper need the keys and the .repo file that reprosign trust export --url %s.%s=URL writes.", who, r.Suite, r.Index.Name)
	} else {
		a.Printf("%s need the certificate %s, and this entry with your URL:", who, shellPath(r.Certificate))
	}
	for _, line := range r.ClientConfig {
		a.Printf("  %s", line)
	}
	if r.Index.Rule == attest.IndexReport {
		a.Warnf("the rule is report, so the index is signed even if its packages are not rebuilt; reprosign index rule changes that")
	}
}

func (a *app) indexRuleCommand() *cobra.Command {
	var f proposalFlags
	var suite, index string
	cmd := &cobra.Command{
		Use:   "rule report|new|all",
		Short: "Change which packages of an index need a decision",
		Long: `Change the rule of an index. The rule says which packages need a decision, the record that the rebuilders agreed,
before the signer signs an index that lists them:

  report   no packages; reprosign index check lists the packages without a decision
  new      packages that the last signed index did not list
  all      all packages

The command creates the next policy as reprosign policy edit does: it shows what changes, signs with the keys of --key,
and submits the policy when enough admins have signed.` + ownKeyHelp,
		Example: `  reprosign index rule new
  reprosign index rule all --suite stable --index apt --key admin-1.pem --key admin-2.pem`,
		Args:      cobra.ExactArgs(1),
		ValidArgs: indexRules,
		RunE: a.runE(func(ctx context.Context, args []string) error {
			// Without --key, sign with the stored admin key, unless --out asks for the
			// unsigned policy.
			f.ownKey = f.out == ""
			return a.withProposal(ctx, f, func(p policyedit.Proposal) (policyedit.Result, error) {
				return p.SetRule(ctx, suite, index, attest.IndexRule(args[0]))
			})
		}),
	}
	cmd.Flags().StringVar(&suite, "suite", "", "suite that the index belongs to")
	cmd.Flags().StringVar(&index, "index", "", "name of the index in the policy (both are required only if there are several)")
	a.defineProposalFlags(cmd, &f)
	return cmd
}
