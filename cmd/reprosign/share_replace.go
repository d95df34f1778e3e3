package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/sealed"
)

func (a *app) shareReplaceCommand() *cobra.Command {
	var (
		shares  shareFlags
		holders holderFlags
	)
	cmd := &cobra.Command{
		Use:   "replace SEALED",
		Short: "Give a sealed file new shares, other holders or another threshold",
		Long: `Open a sealed file with its present shares, and replace it by one with the same content, a new key and new shares.

If --holder is given, name all holders of the new file. --holder NAME without a file keeps that holder's keys. Without --holder
the holders stay, and without --threshold the threshold stays.

Old shares do not open the new file. They still open every old copy, and the content is the same. If enough old shares may be
in the wrong hands, or someone who has seen the content has left, replace the secret itself: for the passphrases of a NetHSM
run reprosign hsm rotate.`,
		Example: `  reprosign share replace primary.sealed --holder first --holder second --holder fourth=fourth.pub
  reprosign share replace primary.sealed --threshold 3 --share first.share --share second.share`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error { return a.replaceShares(ctx, args[0], shares, holders) }),
	}
	shares.define(cmd)
	holders.define(cmd)
	return cmd
}

func (a *app) replaceShares(ctx context.Context, path string, shares shareFlags, holders holderFlags) error {
	if isStream(path) {
		return failure.Usagef("%s is not a regular file, so it cannot be replaced", path)
	}
	old, err := sealed.Read(path)
	if err != nil {
		return err
	}
	g, err := a.holderGroup(holders, old.Group)
	if err != nil {
		return err
	}
	if left := slices.DeleteFunc(old.Names(), func(name string) bool { return slices.Contains(g.Names(), name) }); len(left) > 0 {
		a.warn("--holder does not name %s, who will get no new share", strings.Join(left, ", "))
	}
	o, err := old.Open(ctx, a.shares(shares))
	if err != nil {
		return err
	}
	defer o.Close()
	if err := o.Reseal(o.Content, g); err != nil {
		return err
	}
	if err := o.Save(path); err != nil {
		return err
	}
	a.explainSealed(path, o.File)
	a.warn("old copies, also those in backups, have the same content and still open with the old shares of %s", old.Group)
	a.hint("delete the old copies when the holders have checked the new file; if that is not enough, replace the secret itself")
	return nil
}
