package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/sealed"
)

func (a *app) unsealCommand() *cobra.Command {
	var (
		shares shareFlags
		out    secretOutput
	)
	cmd := &cobra.Command{
		Use:   "unseal SEALED",
		Short: "Open a sealed file with its holders' shares",
		Long: `Open a file that reprosign seal wrote. Each holder gets their share with reprosign share decrypt on their own machine. Give
the shares as files or pipes, or paste them when the command asks. They are used in memory and not stored.

A share that is wrong, repeated, mistyped, outdated or of another file is named, and does no harm if enough good ones remain.
With too few the exit status is 4. The command says which file it opened; compare the fingerprint with the one you were given.`,
		Example: `  reprosign unseal primary.sealed | gpg --import
  reprosign unseal revocation.sealed --share first.share --share third.share --out revocation.asc`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			if err := a.checkSecretOutput(out); err != nil {
				return err
			}
			f, err := sealed.Read(args[0])
			if err != nil {
				return err
			}
			o, err := f.Open(ctx, a.shares(shares))
			if err != nil {
				return err
			}
			defer o.Close()
			return a.writeSecret(out, o.Content)
		}),
	}
	shares.define(cmd)
	out.define(cmd)
	return cmd
}

// secretOutput says where a command writes a secret.
type secretOutput struct {
	file string
	cmd  *cobra.Command
}

func (o *secretOutput) define(cmd *cobra.Command) {
	o.cmd = cmd
	cmd.Flags().StringVar(&o.file, "out", "", "new `file` of mode 0600, or - for standard output even if it is a terminal (default: standard output, unless it is a terminal)")
}

// checkSecretOutput fails before anyone has given a share or a passphrase in vain.
func (a *app) checkSecretOutput(o secretOutput) error {
	switch {
	case o.file == "" && o.cmd.Flags().Changed("out"): // an unset variable must not send the secret to a job's log
		return failure.Usagef("--out is empty; name a file")
	case o.file == "" && isTerminal(a.stdout):
		return failure.Advise(failure.Usagef("the result is secret, and standard output is a terminal"),
			"use a pipe, or give --out FILE; --out - prints it here")
	case o.file == "" || o.file == "-":
		return nil
	}
	return checkNewFile(o.file)
}

func (a *app) writeSecret(o secretOutput, secret []byte) error {
	if o.file != "" && o.file != "-" {
		return config.WriteSecretFile(o.file, secret)
	}
	// A shell makes the file of > with the usual mode, which lets others read it.
	if f, ok := a.stdout.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Mode()&0o077 != 0 {
			if err := f.Chmod(0o600); err != nil {
				return failure.Advise(failure.Usagef("standard output is a file that others can read: %w", err), "give --out FILE")
			}
		}
	}
	_, err := a.stdout.Write(secret)
	return err
}

// checkNewFile returns an error if a file exists, or its directory does not.
func checkNewFile(path string) error {
	if _, err := os.Lstat(path); err == nil {
		return failure.Advise(failure.Usagef("%s exists already and is not replaced", path), "choose another name")
	}
	if _, err := os.Stat(filepath.Dir(path)); err != nil {
		return failure.Usagef("writing %s: %w", path, err)
	}
	return nil
}
