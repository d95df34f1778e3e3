package main

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/verify"
)

// attachDocument is the JSON output of reprosign attach for one file.
type attachDocument struct {
	Schema string `json:"schema"`
	export.AttachResult
}

// attachDirDocument is the JSON output of reprosign attach --dir.
type attachDirDocument struct {
	Schema string                `json:"schema"`
	Files  []export.AttachResult `json:"files"`
}

func (a *app) attachCommand() *cobra.Command {
	var options export.AttachOptions
	var output, dir string
	cmd := &cobra.Command{
		Use:   "attach {FILE [EVIDENCE] | --dir DIRECTORY}",
		Short: "Put the signature into an EFI program or an rpm package",
		Long: `Take the signature of an EFI program or an rpm package from the evidence of its release, and put it into the file,
where firmware and rpm look for it. This requires no key and no server. The file must be exactly as it was built.

If you leave out EVIDENCE, the command looks beside the file for FILE.evidence.json, or for the
RELEASE.evidence.json that submit --out and fetch write. The evidence is verified against the trust file in --trust.
Without a trust file, it is only checked against the policy that it contains.

The signed file is verified, and then replaces FILE in one step, with the same permissions. A symbolic link is
followed. Other hard links keep the unsigned file. After an error, FILE is unchanged. FILE.asc and FILE.sig are valid
only for the unsigned file, so they are removed if the evidence has them too.

If the suite has several certificates, an EFI program gets a signature from each of them. An rpm package gets only
one signature: during a rotation from the old key, and from the new key once the trust file or the evidence shows
that the old key is removed.

With --dir, which requires --trust, each verified file in and below the directory gets its signature if it lacks one.
Other files are left alone, so run verify --dir afterwards. An rpm package whose release has no signature for its header
gets a warning.`,
		Example: `  reprosign attach dist/loader.efi --trust trust.json
  reprosign attach loader.efi loader.evidence.json --out esp/EFI/BOOT/BOOTX64.EFI --trust trust.json
  reprosign attach --dir dist --trust trust.json`,
		Args: cobra.MaximumNArgs(2),
	}
	cmd.RunE = a.runE(func(ctx context.Context, args []string) (err error) {
		if err := console.RefuseEmpty(cmd, "dir", "out", "certificate", "trust"); err != nil {
			return failure.New(failure.Usage, err)
		}
		// Exactly one of --dir and a file argument is required.
		if (dir == "") == (len(args) == 0) {
			return failure.Usagef("pass either a file or --dir DIRECTORY")
		}
		if dir != "" {
			return a.attachAll(ctx, dir, output)
		}
		options.File = args[0]
		if len(args) > 1 {
			options.Evidence = args[1]
		} else if options.Evidence, err = verify.EvidenceBeside(options.File, ""); err != nil {
			return err
		}
		if a.settings.Trust != "" {
			if options.Trust, err = a.trust(); err != nil {
				return err
			}
		}
		r, err := export.Attach(ctx, options)
		if err != nil {
			return a.explainEvidence(err, options.Evidence)
		}
		return a.printAttached(r, output)
	})
	cmd.Flags().StringVar(&options.Out, "out", "", "write the signed file here, and leave FILE as it is")
	cmd.Flags().BoolVar(&options.Force, "force", false, "replace the file of --out if it exists")
	cmd.Flags().StringVar(&options.Certificate, "certificate", "", "fingerprint of the one certificate whose signature is attached")
	cmd.Flags().StringVar(&dir, "dir", "", "directory that submit --out or fetch has written")
	for _, flag := range []string{"out", "force", "certificate"} {
		cmd.MarkFlagsMutuallyExclusive("dir", flag)
	}
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust")
	return cmd
}

// attachAll attaches the missing signatures to the verified files in dir. After an error,
// it still reports the files that were signed until then.
func (a *app) attachAll(ctx context.Context, dir, output string) error {
	trust, err := a.trust()
	if err != nil {
		return err
	}
	results, err := export.AttachAll(ctx, dir, trust, a.Warnf)
	if output == "json" {
		return errors.Join(err, a.PrintJSON(attachDirDocument{"reprosign/attach-dir/v1", results}))
	}
	var lastCaveats []string
	for _, r := range results {
		// The files of one release have the same caveats, so print them only when they
		// change.
		if slices.Equal(r.Caveats, lastCaveats) {
			r.Caveats = nil
		} else {
			lastCaveats = r.Caveats
		}
		err = errors.Join(err, a.printAttached(&r, output))
	}
	if err == nil && len(results) == 0 {
		a.Printf("nothing to attach: no verified file in %s still needs its signature attached", dir)
	}
	return err
}

func (a *app) printAttached(r *export.AttachResult, output string) error {
	if !r.Trusted {
		a.Warnf("the evidence was checked only against its own policy, which does not show who made it; use --trust FILE")
	}
	if output == "json" {
		return a.PrintJSON(attachDocument{"reprosign/attach/v1", *r})
	}
	a.PrintNotes(r.Caveats)
	for _, s := range r.Signatures {
		a.Printf("attached: %s is signed by %s (%s)", r.Path, s.Fingerprint, s.UserID)
	}
	for _, path := range r.Removed {
		a.PrintStep("note", path+" is removed: it is valid only for the unsigned file")
	}
	return nil
}
