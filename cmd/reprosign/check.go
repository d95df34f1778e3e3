package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/service/program"
)

// checkOf returns the command check of a long-running command.
func checkOf[S any](a *app, example, short string, defaults S, check func(context.Context, *program.Checkup, S)) *cobra.Command {
	cmd := program.CheckCommand(environOf(a, defaults), short, defaults, func(ctx context.Context, c *program.Checkup, s S) {
		a.argsParsed = true
		check(ctx, c, s)
	})
	cmd.Example = example
	return cmd
}
