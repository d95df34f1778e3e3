package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
)

func (a *app) suiteCommand() *cobra.Command {
	return group("suite", "Add a suite to a running installation", a.suiteAddCommand())
}

func (a *app) suiteAddCommand() *cobra.Command {
	var f additionFlags
	var like string
	var fromGit, rpm bool
	var git gitFlags
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a suite, with a signing key of its own",
		Long: `Add a suite, which is a group of releases with the same rules. The new suite copies the rules of an existing suite,
and gets its own signing key. If the suite signs rpm packages, a new key is of type rsa4096 by default. To give the suite
a repository index, run reprosign index add afterwards.

With --git the suite releases from Git tags, and signs all kinds of files. --tag-key names the keys that must have signed
the tags. The suite then releases no source that lacks a tag key, unless you pass --signed-tags-only off. Without --tag-key,
the publisher chooses the commit. --image allows builds in a container image. --debian chooses the release that build
environments are made from; by default they come from the archives of the other suite.

If your tags build rpm packages, pass --key-type rsa4096, and then run reprosign index add --repository rpm. With
--git --rpm, the suite signs only rpm packages and refuses all other files.

` + additionHelp + `

Without --key, it signs with the admin key that reprosign init or reprosign join stored beside the configuration.`,
		Example: `  reprosign suite add releases --git --debian trixie
  reprosign suite add releases --git --tag-key hello=maintainer.asc --tag-key 'tools-*=id_ed25519.pub' --key admin-1.pem
  reprosign suite add rpms --git --key-type rsa4096
  reprosign suite add testing --key admin-1.pem
  reprosign suite add testing --like stable --certificate /etc/reprosign/certificates/stable.asc --shared --key admin-1.pem`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			if err := git.read(); err != nil {
				return err
			}
			git.Suite = args[0]
			if !fromGit && !git.IsZero() {
				return failure.Usagef("--debian, --tag-key, --signed-tags-only and --image require --git")
			}
			if rpm && !fromGit {
				return failure.Usagef("--rpm requires --git; for another suite, run reprosign policy edit --suite NAME --rpm-headers on --key ADMINKEY")
			}
			f.proposal.ownKey = true
			return a.withAddition(ctx, f, func(i setup.Installer, addition setup.Addition) (setup.Added, error) {
				if rpm {
					return i.AddRPMSuite(ctx, addition, git.Git, like)
				}
				if fromGit {
					return i.AddGitSuite(ctx, addition, git.Git, like)
				}
				return i.AddSuite(ctx, addition, args[0], like)
			}, func(added setup.Added) {
				a.Printf("Users verify the files of suite %s with %s.", args[0], shellPath(added.Certificate.File))
				if rpm {
					a.Notef("this suite refuses a release that has other files than rpm packages; docs/guides/rpm.md#a-suite-only-for-rpm-packages shows how to allow them")
				}
				if fromGit && added.State == policyedit.Submitted {
					a.Hintf("release a tag with %s submit git+URL@TAG --suite %s --wait --out dist", a.commandPrefix(), args[0])
				}
			})
		}),
	}
	cmd.Flags().StringVar(&like, "like", "", "suite whose rules are copied (default the first suite)")
	cmd.Flags().BoolVar(&fromGit, "git", false, "release from Git tags")
	cmd.Flags().BoolVar(&rpm, "rpm", false, "with --git: release rpm packages, with the signatures that rpm and dnf read")
	git.define(cmd)
	a.defineAdditionFlags(cmd, &f)
	f.definePublisherFlag(cmd)
	return cmd
}

// gitFlags are the flags with which suite add and policy edit name tag keys, images and the Debian release.
type gitFlags struct {
	policyedit.Git

	tagKeys []string // unparsed values of --tag-key
	debian  string
}

func (g *gitFlags) define(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&g.tagKeys, "tag-key", nil,
		"[SOURCE=]FILE with public OpenPGP or SSH keys, one of which must have signed the tags of SOURCE: a name, or a prefix and * (default all); may be given several times")
	cmd.Flags().Func("signed-tags-only", "`on|off`: release no source that lacks a tag key (default on for a new suite with --tag-key)", onOffParser(&g.SignedTagsOnly))
	cmd.Flags().StringVar(&g.debian, "debian", "", "Debian release, such as trixie, whose packages the suite builds Git tags with")
	cmd.Flags().StringArrayVar(&g.Images, "image", nil, "container image that builds may run in, as REGISTRY/NAME@sha256:DIGEST; may be given several times")
}

// read reads the files that contain the tag keys and Debian's keys.
func (g *gitFlags) read() (err error) {
	g.TagKeys, err = policyedit.ReadTagKeys(g.tagKeys)
	if err == nil && g.debian != "" {
		g.Archives, err = setup.ChosenDebianArchives(g.debian)
	}
	return err
}
