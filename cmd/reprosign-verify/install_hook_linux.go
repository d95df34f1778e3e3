package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/verifycmd"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/client/installcheck/apt"
)

// aptDownload names the JSON hook that apt calls at each step of an installation. The hook
// acts only when apt has downloaded packages without installing them, as with
// --download-only.
const aptDownload = "apt-download"

// hookCommand returns the hidden command that apt and pacman run as a hook.
func (a *app) hookCommand() *cobra.Command {
	return a.withMachine(&cobra.Command{
		Use:       "hook (apt | pacman | apt-download)",
		Short:     "Verify what the package manager is about to install",
		Hidden:    true,
		ValidArgs: []string{string(policy.IndexApt), string(policy.IndexPacman), aptDownload},
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
	}, func(ctx context.Context, m *installcheck.Machine, args []string) error {
		// Prefix messages with this program's name, because they appear amid the package
		// manager's output.
		a.Program = installcheck.OwnPackage
		if args[0] == aptDownload {
			return a.refreshAfterDownload(ctx, m)
		}
		return a.checkTransaction(ctx, m, policy.IndexFormat(args[0]))
	})
}

// refreshAfterDownload handles one call of the aptDownload hook. After a download, it
// fetches the packages' evidence, so that they can later be installed without the network.
func (a *app) refreshAfterDownload(ctx context.Context, m *installcheck.Machine) error {
	downloaded, err := apt.AwaitDownload(ctx, installcheck.Scratch{State: m.State})
	if err != nil || !downloaded {
		return err
	}
	return a.ReportButWorst(m.Refresh(ctx), failure.StatusOf)
}

// checkTransaction verifies the packages that manager is about to install, and prints the
// results. An error makes the package manager abort.
func (a *app) checkTransaction(ctx context.Context, m *installcheck.Machine, manager policy.IndexFormat) error {
	verdicts, err := m.Check(ctx, manager, a.stdin)
	// ErrOnlyWarn means that the packages were not checked, but may be installed anyway.
	if errors.Is(err, installcheck.ErrOnlyWarn) {
		a.Warnf("%v", err)
		return nil
	}
	// The package manager has planned the transaction with indexes that do not verify.
	if indexes, ok := errors.AsType[installcheck.RefusedIndexes](err); ok {
		for _, refusal := range indexes {
			a.Report(refusal)
		}
		err = failure.Newf(failure.Unverified, "%s refused an index that %s has used, so nothing is changed", installcheck.OwnPackage, manager)
		return failure.Advise(err, "to continue without that index, repeat only this step, such as apt upgrade or pacman -Su; an update of the package lists would fetch the index again")
	}
	if err != nil {
		return err
	}
	if refused := a.printExceptions(verdicts); refused > 0 {
		return failure.Newf(failure.Unverified, "%s refused %s, so nothing is installed", installcheck.OwnPackage, words.Count(refused, "package"))
	}
	a.printRebuilt(verdicts)
	return nil
}

// packageFile identifies a package among the verdicts. With pacman, a file that two
// repositories list has two verdicts.
type packageFile struct{ name, path string }

func fileOf(v installcheck.Verdict) packageFile { return packageFile{v.Package.Name, v.Package.Path} }

func titleOf(v installcheck.Verdict) string {
	title := strings.TrimSpace(v.Package.Name + " " + v.Package.Version)
	if v.Repository == "" {
		return title
	}
	return title + " from " + v.Repository
}

// printExceptions prints a line for each verdict whose package is refused, unverified,
// allowed by the user, or exempt (the repository's admins permit it without a rebuild). It
// returns the number of refused packages.
func (a *app) printExceptions(verdicts []installcheck.Verdict) int {
	refused := map[packageFile]bool{}
	var printedHints []string // many packages may have the same reason
	for _, v := range verdicts {
		title := titleOf(v)
		switch {
		case v.Refused():
			refused[fileOf(v)] = true
			a.Say("error", fmt.Sprintf("%s is refused: %v", title, v.Err))
			for _, hint := range failure.Advice(v.Err) {
				if !slices.Contains(printedHints, hint) {
					printedHints = append(printedHints, hint)
					a.Hintf("%s", hint)
				}
			}
		case v.Err != nil: // the check failed, but the package is installed anyway
			a.Warnf("%s is not verified: %v", title, v.Err)
		case v.Allowed:
			a.Printf("%s: %s is not verified: you have allowed this file", installcheck.OwnPackage, title)
		case v.Exempt != nil && v.Exempt.Ended:
			a.Printf("%s: %s is not rebuilt: the repository keeps it after its exemption by %s ended at %v: %q",
				installcheck.OwnPackage, title, words.Names(v.Exempt.By), v.Exempt.Until, v.Exempt.Reason)
		case v.Exempt != nil && v.Exempt.ByName:
			a.Printf("%s: %s is not rebuilt: all its versions are exempted by %s until %v: %q",
				installcheck.OwnPackage, title, words.Names(v.Exempt.By), v.Exempt.Until, v.Exempt.Reason)
		case v.Exempt != nil:
			a.Printf("%s: %s is not rebuilt: exempted by %s until %v: %q", installcheck.OwnPackage, title, words.Names(v.Exempt.By), v.Exempt.Until, v.Exempt.Reason)
		}
	}
	return len(refused)
}

// printRebuilt prints one summary line for the rebuilt packages, if there are any. The line
// states the weakest guarantee among them, such as the lowest number of operators who built
// a package.
func (a *app) printRebuilt(verdicts []installcheck.Verdict) {
	rebuilt := map[packageFile]bool{}
	builtOnce := map[packageFile]bool{}
	var operatorCounts []int
	var repositories []string
	var unwitnessed, insecure string // parts of the line; empty unless they apply to a package
	for _, v := range verdicts {
		if v.Rebuilt == nil {
			continue
		}
		rebuilt[fileOf(v)] = true
		if !v.Rebuilt.Reproduced {
			builtOnce[fileOf(v)] = true
		}
		operatorCounts = append(operatorCounts, v.Rebuilt.Operators)
		if !slices.Contains(repositories, v.Repository) {
			repositories = append(repositories, v.Repository)
		}
		if v.Rebuilt.Unwitnessed {
			unwitnessed = ", unwitnessed"
		}
		if v.Rebuilt.Insecure {
			insecure = "; insecure policy"
		}
	}
	comparison := "; reproduced"
	if len(builtOnce) > 0 {
		comparison = verifycmd.BuiltOnce(len(builtOnce), len(rebuilt))
	}
	if operatorCounts != nil {
		a.Printf("%s: verified%s: %s from %s, built by at least %s%s%s", installcheck.OwnPackage, unwitnessed,
			words.Count(len(rebuilt), "package"), words.And(repositories), words.Count(slices.Min(operatorCounts), "operator"), comparison, insecure)
	}
}
