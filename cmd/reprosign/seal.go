package main

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/service/program"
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
		RunE: a.do(func(ctx context.Context, args []string) error {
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
			o, err := sealed.Seal(cmp.Or(label, filepath.Base(out)), content, g)
			if err != nil {
				return err
			}
			defer o.Close()
			// Ctrl-C also ends the command that writes to the pipe, which looks like the end of the content.
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := o.Save(out); err != nil {
				return err
			}
			a.explainSealed(out, o.File)
			return nil
		}),
	}
	holders.define(cmd)
	cmd.Flags().StringVar(&out, "out", "", "sealed `file` to write")
	cmd.Flags().StringVar(&label, "label", "", "one line that tells holders what the content is; it is not encrypted (default: the name of the sealed file)")
	program.Require(cmd, "out")
	return cmd
}

// readContent reads what is to be sealed.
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

// isStream reports whether a path names standard input, or something that exists and is no regular file.
func isStream(path string) bool {
	info, err := os.Stat(path)
	return path == "-" || err == nil && !info.Mode().IsRegular()
}
