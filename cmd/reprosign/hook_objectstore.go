package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/remote"
)

// hookObjectStoreCommand returns the commands that copy a package repository from and to
// remote storage, such as a bucket. They are hidden, because users run them through the
// script deploy/hooks/object-store.
func (a *app) hookObjectStoreCommand() *cobra.Command {
	download := &cobra.Command{
		Use:     "download REMOTE DIRECTORY",
		Short:   "Copy a repository into a new directory",
		Example: "  reprosign hook object-store download store:packages/apt repo",
		Args:    cobra.ExactArgs(2),
		RunE:    a.forObjectStore(downloadRepository),
	}
	upload := &cobra.Command{
		Use:     "upload DIRECTORY REMOTE",
		Short:   "Upload the changes in a downloaded repository",
		Example: "  reprosign hook object-store upload repo store:packages/apt",
		Args:    cobra.ExactArgs(2),
		RunE:    a.forObjectStore(a.uploadRepository),
	}
	cmd := group("object-store", "Copy a repository; the script object-store runs this", download, upload)
	cmd.Hidden = true
	return cmd
}

// forObjectStore is like runE, but reads no settings. It turns usage errors, such as an
// invalid address, into ordinary failures, to match the script's exit status.
func (a *app) forObjectStore(transfer func(ctx context.Context, from, to string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		a.argsParsed = true
		err := transfer(cmd.Context(), args[0], args[1])
		if failure.StatusOf(err) == failure.Usage {
			return failure.New(failure.Failed, err)
		}
		return err
	}
}

func downloadRepository(ctx context.Context, from, dir string) error {
	address, err := remote.Parse(from)
	if err != nil {
		return err
	}
	local, err := remote.Download(ctx, address, dir)
	if err != nil {
		return err
	}
	return local.Close()
}

func (a *app) uploadRepository(ctx context.Context, dir, to string) error {
	address, err := remote.Parse(to)
	if err != nil {
		return err
	}
	local, err := remote.Open(address, dir)
	if err != nil {
		return err
	}
	summary, err := local.Upload(ctx)
	if err == nil {
		a.Printf("%s: %d uploaded, %d deleted", address, summary.Uploaded, summary.Deleted)
	}
	return errors.Join(err, local.Close())
}
