package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/setup"
)

func (a *app) approvalsCommand() *cobra.Command {
	return group("approvals", "Let a suite sign approved files and Git tags without a rebuild", a.approvalsEnableCommand())
}

func (a *app) approvalsEnableCommand() *cobra.Command {
	var f additionFlags
	var approvals setup.Approvals
	var files, tags bool
	cmd := &cobra.Command{
		Use:   "enable [--files] [--tags]",
		Short: "Allow approvals in a suite, with a signing key of their own",
		Long: `Let a suite sign files or Git tags that enough people have approved with reprosign approve. Nobody rebuilds them, so
they get a key of their own, whose user id says "approved, not rebuilt". Users decide whether they accept that key.

By default the admins approve, and as many of them are needed as for a new policy. Use --approver and --threshold to
choose other people. These flags apply only to the kinds that you enable in the same command, so run it twice to
give files and tags different approvers. Files and tags are signed with the same key. To turn approvals off, use
reprosign policy edit --remove-approval.

` + additionHelp + `

Without --key, it signs with the admin key that reprosign init or reprosign join stored beside the configuration.`,
		Example: `  reprosign approvals enable --suite stable --files --key admin-1.pem
  reprosign approvals enable --suite releases --tags --tag-key-for hello --approver approver-1.pub --approver approver-2.pub --key admin-1.pem`,
		Args: cobra.NoArgs,
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			if files {
				approvals.Kinds = append(approvals.Kinds, attest.ApprovedFile)
			}
			if tags {
				approvals.Kinds = append(approvals.Kinds, attest.ApprovedTag)
			}
			// Without --key, sign with the admin key that is stored beside the
			// configuration.
			f.proposal.ownKey = true
			return a.withAddition(ctx, f, func(i setup.Installer, addition setup.Addition) (setup.Added, error) {
				return i.EnableApprovals(ctx, addition, approvals)
			}, func(added setup.Added) {
				a.Printf("Users who accept what is approved and not rebuilt verify it with %s.", shellPath(added.Certificate.File))
			})
		}),
	}
	flags := cmd.Flags()
	flags.StringVar(&approvals.Suite, "suite", "", "suite that signs on approvals (default the only one)")
	flags.BoolVar(&files, "files", false, "files may be approved")
	flags.BoolVar(&tags, "tags", false, "Git tags may be approved")
	flags.StringArrayVar(&approvals.Approvers, "approver", nil,
		"who may approve: a name in the policy, a public key as reprosign keygen prints it, or a file with one; may be given several times (default as before, or the admins)")
	flags.IntVar(&approvals.Threshold, "threshold", 0, "how many must approve (default more than half of --approver)")
	flags.StringArrayVar(&approvals.TagKeyFor, "tag-key-for", nil, "source that the suite releases from approved tags: a name, or a prefix and *; may be given several times")
	a.defineAdditionFlags(cmd, &f)
	return cmd
}
