package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/release/submit"
)

func (a *app) fetchCommand() *cobra.Command {
	w := waitFlags{WaitOptions: submit.WaitOptions{Until: bus.StateSigned}}
	cmd := &cobra.Command{
		Use:   "fetch RELEASE…",
		Short: "Download the files of releases, with their signatures and evidence",
		Long: `Download the files of releases, and check them against the signed decision. The decision itself is verified against
the trust file in --trust. If a release is not signed yet, the command waits for it. You can also identify a release
by one of its files, or by the SHA-256 of that file.

The directory then contains each file, its signature as NAME.asc, and the evidence as RELEASE.evidence.json. A pacman
package also gets NAME.sig. With --binary-signatures, every file gets NAME.sig.

Files that are already in the directory are checked, and not downloaded again. A different file with the same name
is an error. After an interruption, run the command again. A file that reprosign attach has signed is kept, and gets
no NAME.asc.

The files come from a rebuilder that built them, through the coordinators. The files of one release can total up to
8 GiB. Rebuilders keep them until 7 days after the release's deadline, unless they run out of space.` + releaseHelp,
		Example: `  reprosign fetch "$RELEASE" --out dist --trust trust.json
  reprosign verify --dir dist --trust trust.json`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			if w.OutDir == "" {
				return failure.Usagef("--out is empty; name a directory")
			}
			c := a.newClient()
			var err error
			if c.Trust, err = a.prepareWait(&w); err != nil {
				return err
			}
			targets, err := query.ParseReleases(args)
			if err != nil {
				return err
			}
			// The last argument is false because fetching does not need the newest policy.
			if err := a.connectClient(ctx, c.Client, false); err != nil {
				return err
			}
			defer c.Conn.Close()
			defer a.watchHealth(ctx, c.Conn)()
			if targets, err = query.ResolveAll(ctx, targets, c.Conn, query.ToWait, a.Notef); err != nil {
				return err
			}
			results := a.explainResults(ctx, c, c.Wait(ctx, targets, w.WaitOptions))
			a.linkResults(ctx, c, w, results)
			return a.printResults(w, results)
		}),
	}
	cmd.Flags().StringVar(&w.OutDir, "out", ".", "directory for the files; created if it does not exist")
	w.defineTimeoutAndOutputFlags(cmd)
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}

// checkOut returns a usage error if --out conflicts with other flags or with the user's
// role, or names something other than a directory. Checking this early avoids a failure
// after a long wait.
func (a *app) checkOut(w *waitFlags) error {
	switch info, err := os.Stat(w.OutDir); {
	case w.OutDir == "" && w.BinarySignatures:
		return failure.Usagef("--binary-signatures requires --out")
	case w.OutDir == "":
	case w.Until != bus.StateSigned:
		return failure.Usagef("--out is for a release that is signed; leave out --for=%s", w.Until)
	case a.settings.Role != string(bus.RolePublisher):
		return failure.Usagef("role is %q; only publishers download files", a.settings.Role)
	case err == nil && !info.IsDir():
		return failure.Usagef("--out %s is not a directory", w.OutDir)
	}
	return nil
}
