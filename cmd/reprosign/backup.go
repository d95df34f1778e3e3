package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/backup"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

func (a *app) backupCommand() *cobra.Command {
	o := backup.Options{Warn: a.Warnf}
	var output string
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Write an encrypted backup of the installation on this machine",
		Long: `Write a backup of this machine, whatever its role: settings and keys, the coordinator's database (also a separate one), the
signer's record of signatures, and the newest intact backup of a NetHSM. The installation may be running. Caches, build outputs,
the published repository and the keys in other devices are not included.

The file is encrypted with age. Create a key on another machine with ssh-keygen or age-keygen, and name its public key here or in
` + backup.RecipientsFile + ` beside the settings. If FILE is a directory, the backup gets a name with the time.

To move an installation and keep the same log, first run reprosign restore --prepare on the new machine. It prints
the ticket to pass to --move-to. Stop the installation on this machine before the backup; it cannot be started here
again.`,
		Example: `  reprosign backup /mnt/backups/reprosign.age --recipients-file backup.pub
  reprosign backup /mnt/backups --keep 14 --dir ./reprosign`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			return a.withResult(output, func() (any, error) {
				o.File, o.Dir = args[0], cmp.Or(o.Dir, a.installationOfSettings())
				w, err := backup.Write(ctx, o)
				if err == nil {
					a.explainBackup(w, o.MoveTo != "")
				}
				return backupDocument{"reprosign/backup-written/v1", w}, err
			})
		}),
	}
	flags := cmd.Flags()
	flags.StringArrayVarP(&o.Recipients, "recipient", "r", nil, "public key of SSH or age to encrypt the backup to; may be given several times")
	flags.StringArrayVarP(&o.RecipientFiles, "recipients-file", "R", nil, "file with one public key of SSH or age on each line; may be given several times")
	flags.IntVar(&o.Keep, "keep", 0, "if FILE is a directory, delete all but this many backups there (default: keep all)")
	flags.StringVar(&o.MoveTo, "move-to", "", "ticket that reprosign restore --prepare printed on the new machine")
	flags.StringVar(&o.Dir, "dir", "", "directory of the installation (default: the directory of the configuration file, or as for init)")
	console.OutputFlag(cmd, &output, "text", "json")
	return cmd
}

// backupDocument is the JSON output of reprosign backup.
type backupDocument struct {
	Schema string `json:"schema"`
	backup.Written
}

// installationOfSettings returns the directory of the configuration file if it has an entry
// named private, where an installation keeps its secrets. Otherwise it returns "".
func (a *app) installationOfSettings() string {
	file, err := a.configFile()
	if err != nil || file == "" || !osfile.Exists(filepath.Join(filepath.Dir(file), "private")) {
		return ""
	}
	return filepath.Dir(file)
}

// explainBackup describes the backup that was written. moved is true if it was made with
// --move-to.
func (a *app) explainBackup(w backup.Written, moved bool) {
	what := "settings and keys"
	if w.Log != "" {
		what = fmt.Sprintf("log %s with %d entries", w.Log, w.Entries)
	}
	a.PrintStep("ok", fmt.Sprintf("wrote %s: %d bytes, %s", w.File, w.Bytes, what))
	if !w.DeviceBackup.IsZero() {
		a.Notef("it contains the HSM's own backup of %s; reprosign hsm backup makes a newer one", w.DeviceBackup.Format(time.RFC3339))
	} else if w.Device != "" {
		a.Notef("the signing keys stay in the HSM at %s, which needs its own backup", w.Device)
	}
	if moved {
		a.Hintf("this installation does not start again; copy the file to the new machine, and run reprosign restore there")
	}
}
