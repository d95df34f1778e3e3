package main

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

func (a *app) sealCommand() *cobra.Command {
	var (
		holders    holderFlags
		out, label string
	)
	cmd := &cobra.Command{
		Use:   "seal FILE",
		Short: "Encrypt a file so that only several people together can open it",
		Long: `Encrypt a file of up to 64 MiB with a new key, and split the key into one share for each holder. FILE may be a pipe, or - for
standard input. The sealed file contains the shares, each encrypted to its holder's public key: an age key, or an SSH key of type
ssh-ed25519 or ssh-rsa. reprosign unseal opens it with as many shares as the threshold.

An existing file is never replaced, and FILE is not deleted.`,
		Example: `  gpg --export-secret-keys archive@example.org | reprosign seal - --out primary.sealed --label "primary key of the archive" \
      --threshold 2 --holder first=first.pub --holder second=second.pub --holder third=third.pub`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			g, err := a.holderGroup(holders, sealed.Group{})
			if err != nil {
				return err
			}
			if out == "" || out == "-" {
				return failure.Usagef("--out must name a file")
			}
			if err := checkNewFile(out); err != nil {
				return err
			}
			content, err := a.readContent(args[0])
			if err != nil {
				return err
			}
			defer clear(content)
			opened, err := sealed.Seal(cmp.Or(label, filepath.Base(out)), content, g)
			if err != nil {
				return err
			}
			defer opened.Close()
			// Ctrl-C also ends the command that writes to the pipe, which looks like the end of the content.
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := opened.Save(out); err != nil {
				return err
			}
			a.explainSealed(out, opened.File)
			return nil
		}),
	}
	holders.define(cmd)
	cmd.Flags().StringVar(&out, "out", "", "sealed `file` to write")
	cmd.Flags().StringVar(&label, "label", "", "one line that tells holders what the content is; it is not encrypted (default: the name of the sealed file)")
	daemon.Require(cmd, "out")
	return cmd
}

// readContent reads the content to seal from path, where "-" is standard input. It rejects
// a terminal and an empty pipe.
func (a *app) readContent(path string) ([]byte, error) {
	if path == "-" && a.interactive() {
		return nil, failure.Usagef("standard input is a terminal, which would show the secret; use a pipe or a file")
	}
	content, err := userfile.ReadFile(path, sealed.MaxContent)
	if err == nil && len(content) == 0 && isStream(path) {
		// gpg exports nothing for an unknown key and succeeds. The owner might then delete the only copy.
		return nil, failure.Advise(failure.Usagef("the pipe is empty, so nothing was sealed"), "check the command before it")
	}
	return content, err
}

// isStream reports whether path is "-", or exists and is not a regular file.
func isStream(path string) bool {
	info, err := os.Stat(path)
	return path == "-" || err == nil && !info.Mode().IsRegular()
}

func (a *app) unsealCommand() *cobra.Command {
	var (
		shares shareFlags
		out    secretOutput
	)
	cmd := &cobra.Command{
		Use:   "unseal SEALED",
		Short: "Open a sealed file with its holders' shares",
		Long: `Open a file that reprosign seal wrote. Each holder gets their share with reprosign share decrypt on their own machine. Pass
the shares as files or pipes, or paste them when the command asks. They are used in memory and not stored.

The command names each share that is wrong, repeated, mistyped, outdated or meant for another file. Such a share
does no harm if enough valid shares remain; otherwise the exit status is 4. The command says which file it opened.
Compare that fingerprint with the fingerprint that you were given.`,
		Example: `  reprosign unseal primary.sealed | gpg --import
  reprosign unseal revocation.sealed --share first.share --share third.share --out revocation.asc`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			if err := a.checkSecretOutput(out); err != nil {
				return err
			}
			f, err := sealed.Read(args[0])
			if err != nil {
				return err
			}
			opened, err := f.Open(ctx, a.shares(shares))
			if err != nil {
				return err
			}
			defer opened.Close()
			return a.writeSecret(out, opened.Content)
		}),
	}
	shares.define(cmd)
	out.define(cmd)
	return cmd
}

// secretOutput holds the --out flag of a command that writes a secret.
type secretOutput struct {
	file string
	cmd  *cobra.Command
}

func (o *secretOutput) define(cmd *cobra.Command) {
	o.cmd = cmd
	cmd.Flags().StringVar(&o.file, "out", "", "new `file` of mode 0600, or - for standard output even if it is a terminal (default: standard output, unless it is a terminal)")
}

// checkSecretOutput returns a usage error if --out is empty, if it names a file that exists
// or whose directory does not, or if the secret would go to a terminal without --out -.
// Call it before prompting for shares or passphrases, so that nobody enters them in vain.
func (a *app) checkSecretOutput(o secretOutput) error {
	switch {
	case o.file == "" && o.cmd.Flags().Changed("out"): // an unset variable must not send the secret to a job's log
		return failure.Usagef("--out is empty; name a file")
	case o.file == "" && console.IsTerminal(a.Stdout):
		return failure.Advise(failure.Usagef("the result is secret, and standard output is a terminal"),
			"use a pipe, or pass --out FILE; --out - prints it here")
	case o.file == "" || o.file == "-":
		return nil
	}
	return checkNewFile(o.file)
}

// writeSecret writes secret to the new file that o names, or else to standard output.
func (a *app) writeSecret(o secretOutput, secret []byte) error {
	if o.file != "" && o.file != "-" {
		return config.WriteSecretFile(o.file, secret)
	}
	// A shell redirection creates the file with the default mode, which may let other users
	// read it.
	if f, ok := a.Stdout.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Mode()&0o077 != 0 {
			if err := f.Chmod(0o600); err != nil {
				return failure.Advise(failure.Usagef("standard output is a file that others can read: %w", err), "pass --out FILE")
			}
		}
	}
	_, err := a.Stdout.Write(secret)
	return err
}

// checkNewFile returns a usage error if path already exists, or if its directory does not.
func checkNewFile(path string) error {
	if _, err := os.Lstat(path); err == nil {
		return failure.Advise(failure.Usagef("%s exists already and is not replaced", path), "choose another name")
	}
	if _, err := os.Stat(filepath.Dir(path)); err != nil {
		return failure.Usagef("writing %s: %w", path, err)
	}
	return nil
}
