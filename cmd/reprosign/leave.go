package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
)

func (a *app) leaveCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "leave INSTALLATION",
		Short: "Remove this machine's rebuilder for one installation",
		Long: `Stop the rebuilder that reprosign join has installed as a service, and delete its keys, settings and state. Rebuilders for
other installations, other roles and admin keys stay. INSTALLATION is the name of its log.

Tell the admins first, because the quorum counts on you.`,
		Example: `  reprosign leave log.example.org`,
		Args:    cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			d, err := setup.PlanDeparture(args[0])
			if err != nil {
				return err
			}
			a.explainDeparture(d)
			if dryRun {
				return nil
			}
			if !yes {
				if err := a.confirmDeparture(ctx); err != nil {
					return err
				}
			}
			return a.installer(hsmFlags{}).Leave(ctx, d)
		}),
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "delete without asking")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be deleted, and change nothing")
	return cmd
}

func (a *app) explainDeparture(d setup.Departure) {
	for _, unit := range d.Units {
		a.Printf("stop    %s", unit)
	}
	for _, path := range d.Paths {
		a.Printf("delete  %s", path)
	}
	if d.AdminKeys != "" {
		a.Printf("keep    %s, which has your admin key", d.AdminKeys)
	}
}

func (a *app) confirmDeparture(ctx context.Context) error {
	if !a.interactive() {
		return failure.Usagef("there is no terminal to ask for confirmation; pass --yes")
	}
	agreed, err := confirm(ctx, "Delete this rebuilder?", "no")
	if err == nil && !agreed {
		err = errors.New("nothing was changed")
	}
	return err
}
