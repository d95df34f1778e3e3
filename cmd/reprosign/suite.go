package main

import (
	"context"

	"github.com/spf13/cobra"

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
			return a.withAddition(ctx, f, func(i setup.Installer, addition setup.Addition) (setup.Added, error) {
				return i.AddSuite(ctx, addition, args[0], like)
			}, func(added setup.Added) {
				a.print("Users verify the files of suite %s with %s.", args[0], shellWord(added.Certificate.File))
			})
		}),
	}
	cmd.Flags().StringVar(&like, "like", "", "suite whose rules it gets (default the first one)")
	a.additionFlags(cmd, &f)
	return cmd
}
