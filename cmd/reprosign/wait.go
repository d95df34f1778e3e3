package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/release/submit"
)

// awaitableStates are the values of --for.
var awaitableStates = stateNames(bus.StateAgreed, bus.StateLogged, bus.StateSigned)

// waitFlags holds the flags of commands that wait for releases.
type waitFlags struct {
	submit.WaitOptions

	timeout time.Duration
	output  string
}

func (a *app) waitCommand() *cobra.Command {
	var w waitFlags
	var all bool
	cmd := &cobra.Command{
		Use:   "wait RELEASE|SHA256|FILE|DIRECTORY|INDEX…",
		Short: "Wait until releases are signed, and verify the evidence",
		Long: `Wait until releases are signed, and verify their evidence on this machine, against the trust file in --trust. If a
release expires, the command continues with its next attempt. If it ends unsigned because files differ, the command
waits up to a minute for their comparison, and prints the likely cause.

At a terminal, the command shows what each operator is doing and for how long, and shortens ids to 12 digits. If the
output is a pipe or a file, it prints who is awaited and each unusual reason to wait, with full ids. For a signed
release, it names the operators that agree, and warns of any operator that built other files.

If you name a directory, the command waits for the packages and programs in it. It lists the other files that it
skips, such as tarballs or images; pass --all to wait for these too. If --evidence names the same directory, each
file also gets its signature NAME.asc, so that reprosign verify --dir can check the directory offline.

If you name a Release file or a pacman database, the command waits for all packages that it lists. reprosign index
check shows which of them are covered by decisions.

With --for=agreed and --for=logged the command returns earlier. Before a release is signed there is no
evidence to verify: the result is what the coordinator says, and a warning reminds you of that.

A file or digest that is unknown may belong to a release that is not decided yet, so the command waits.
--timeout=0 checks once, and a negative value waits for a week. -o github also writes to $GITHUB_OUTPUT and
$GITHUB_STEP_SUMMARY. For the exit status see reprosign help exit-codes.` + releaseHelp,
		Example: `  reprosign wait "$RELEASE" --trust trust.json
  reprosign wait dist/*.deb --trust trust.json --timeout=2h --evidence dist
  reprosign wait dist --all --trust trust.json --evidence dist
  reprosign wait dists/bookworm/Release --trust trust.json --timeout=0
  reprosign wait "$RELEASE" --for=agreed --timeout=0 -o json`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			c := a.newClient()
			var err error
			if c.Trust, err = a.prepareWait(&w); err != nil {
				return err
			}
			targets, err := submit.ExpandTargets(args, all)
			for _, path := range targets.Skipped {
				a.Warnf("skipping %s: it is not a package or a program", path)
			}
			if err != nil {
				return err
			}
			if len(targets.Skipped) > 0 {
				a.Notef("skipped files are not verified; --all waits for every file")
			}
			w.Directories = targets.Directories
			// The last argument is false because waiting does not need the newest policy.
			if err := a.connectClient(ctx, c.Client, false); err != nil {
				return err
			}
			defer c.Conn.Close()
			defer a.watchHealth(ctx, c.Conn)()
			if targets.List, err = query.ResolveAll(ctx, targets.List, c.Conn, query.ToWait, a.Notef); err != nil {
				return err
			}
			results := a.explainResults(ctx, c, c.Wait(ctx, targets.List, w.WaitOptions))
			a.linkResults(ctx, c, w, results)
			return a.printResults(w, results)
		}),
	}
	w.define(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "wait for every file in a directory, not only for packages and programs")
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}

func (w *waitFlags) define(cmd *cobra.Command) {
	cmd.Flags().StringVar((*string)(&w.Until), "for", string(bus.StateSigned), "state to wait for: agreed, logged or signed")
	cmd.Flags().StringVar(&w.EvidenceDir, "evidence", "", "directory to store verified evidence bundles in, as RELEASE.evidence.json; created if it does not exist")
	cmd.Flags().StringVar(&w.OutDir, "out", "", "directory to store the files in, with their signatures and evidence, as reprosign fetch does")
	console.Complete(cmd, "for", awaitableStates...)
	w.defineTimeoutAndOutputFlags(cmd)
}

func (w *waitFlags) defineTimeoutAndOutputFlags(cmd *cobra.Command) {
	durationFlag(cmd, &w.timeout, "timeout", 30*time.Minute, "how long to wait, such as 90s, 2h or 1d; 0 checks once, negative is a week")
	cmd.Flags().BoolVar(&w.BinarySignatures, "binary-signatures", false, "also store each signature as NAME.sig in the directory of --out")
	console.OutputFlag(cmd, &w.output, "text", "json", "github")
}

// prepareWait validates the flags w, sets the command's deadline, and lets the console
// shorten ids. It returns the content of the trust file, the policy against which evidence
// is verified. That file is required only with --for=signed; otherwise the result is zero
// if none is configured.
func (a *app) prepareWait(w *waitFlags) (evidence.Trust, error) {
	if err := console.OneOf("for", string(w.Until), awaitableStates...); err != nil {
		return evidence.Trust{}, err
	}
	if w.output == "github" && a.getenv("GITHUB_OUTPUT") == "" {
		return evidence.Trust{}, failure.Usagef("-o github requires the variable GITHUB_OUTPUT, which the runner sets")
	}
	if err := a.checkOut(w); err != nil {
		return evidence.Trust{}, err
	}
	a.ShortIDs = true
	a.setDeadline(&w.timeout)
	if w.Until != bus.StateSigned && a.settings.Trust == "" {
		return evidence.Trust{}, nil
	}
	return a.trust()
}
