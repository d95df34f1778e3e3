package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/operate/backup"
)

func (a *app) restoreCommand() *cobra.Command {
	o := backup.RestoreOptions{Hint: a.hint, Warn: a.warn}
	var inPlace, prepare bool
	var output string
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Make an installation on this machine from a backup",
		Long: `Make an installation from a file of reprosign backup, in a new directory or as systemd services. The whole file is
checked before anything changes. After an interruption, run the command again.

A backup may be older than the log, so the installation continues in a next log, with a new key and origin. The command
signs the policy for it with the admin key in the backup and those that you name. If they are too few, it writes a draft
and prints the steps for the admins. The signing keys stay the same, so clients of the repository notice nothing.

Name the newest trust file with --trust: otherwise policy changes since the backup are lost. With --evidence the command
lists what was signed since, and the signer refuses another content for these names.

--in-place takes no FILE. It starts a next log in a stopped installation: after an old copy of its files was put back
("log forked"), after a failed move, or when the admins have signed the draft.

--prepare takes no FILE. It prints the ticket for a move to this machine, after which the same log continues.`,
		Example: `  reprosign restore reprosign.age --identity identity.txt --trust trust.json --evidence /srv/apt
  reprosign restore reprosign.age --identity identity.txt --dry-run
  reprosign restore --in-place --dir ./reprosign --key alice.pem
  reprosign restore --prepare --dir ./reprosign`,
		Args: cobra.MaximumNArgs(1),
		// It reads no settings: the variable that names them may point into the lost installation.
		RunE: func(cmd *cobra.Command, args []string) error {
			if (len(args) == 1) == (inPlace || prepare) {
				return failure.Usagef("give either the file of a backup, or --in-place, or --prepare")
			}
			a.argsParsed = true
			if err := checkOutput(cmd); err != nil {
				return err
			}
			return a.withResult(output, func() (any, error) {
				if prepare {
					return a.prepareMove(o.Dir)
				}
				return a.restore(cmd.Context(), args, o)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVarP(&o.Identities, "identity", "i", nil, "file of mode 0600 with the age identity, or /dev/stdin; may be given several times")
	flags.StringArrayVar(&o.Keys, "key", nil, "file with the key of an admin, for the next policy; may be given several times")
	flags.StringArrayVar(&o.Trust, "trust", nil, "trust file or policy that may be newer than the backup; may be given several times")
	flags.StringArrayVar(&o.Evidence, "evidence", nil, "published repository, directory with evidence, or evidence file; may be given several times")
	flags.StringVar(&o.Dir, "dir", "", "directory for everything (default /etc/reprosign and systemd services for root, otherwise ./reprosign)")
	flags.BoolVar(&o.DryRun, "dry-run", false, "check the backup and this machine, and change nothing")
	flags.BoolVar(&inPlace, "in-place", false, "start a next log in the stopped installation that is there")
	flags.BoolVar(&prepare, "prepare", false, "print the ticket for reprosign backup --move-to")
	for _, other := range []string{"in-place", "identity", "key", "trust", "evidence", "dry-run"} {
		cmd.MarkFlagsMutuallyExclusive("prepare", other)
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *app) prepareMove(dir string) (any, error) {
	ticket, err := backup.Prepare(dir)
	if err != nil {
		return nil, err
	}
	a.print("%s", ticket)
	a.hint("on the old machine, stop the installation and run: reprosign backup move.age --move-to %s", ticket)
	return map[string]string{"schema": "reprosign/move-ticket/v1", "ticket": ticket}, nil
}

// restore restores the file in args, or in place if there is none.
func (a *app) restore(ctx context.Context, args []string, o backup.RestoreOptions) (_ any, err error) {
	var r backup.Restored
	if len(args) == 0 {
		o.Dir = cmp.Or(o.Dir, a.settingsInstallation())
		r, err = backup.RestoreInPlace(ctx, o)
	} else {
		r, err = backup.Restore(ctx, args[0], o)
	}
	if err != nil {
		return nil, err
	}
	if err := a.explainRestore(r, o.DryRun); err != nil || o.DryRun {
		return restoreDocumentOf(r), err
	}
	return restoreDocumentOf(r), a.startRestored(ctx, r.Installation)
}
