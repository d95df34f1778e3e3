package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/keys/sealed"
)

// shareFlags are the flags of commands that open a sealed file. The key of such a file is
// split into shares, one for each holder, and a threshold of the shares is needed to open
// it.
type shareFlags struct{ files []string }

func (f *shareFlags) define(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.files, "share", nil,
		"`file` or pipe with a holder's share, from reprosign share decrypt; may be given several times (default: ask at the terminal)")
	markSecretFile(cmd, "share")
}

// shares returns the source of shares that the flags f describe. At a terminal it prompts
// for missing shares. Otherwise missing shares are an error.
func (a *app) shares(f shareFlags) sealed.Shares {
	shares := sealed.Shares{Files: f.files, Warn: a.Warnf}
	shares.Opened = func(file *sealed.File) { a.Say("ok", "opened "+describeSealed(file)) }
	if a.interactive() {
		shares.Ask = input.AskSecret
	}
	return shares
}

// holderFlags are the flags of commands that make shares.
type holderFlags struct {
	holders   []string
	threshold int
	cmd       *cobra.Command
}

func (f *holderFlags) define(cmd *cobra.Command) {
	f.cmd = cmd
	cmd.Flags().StringArrayVar(&f.holders, "holder", nil, "holder of a share, as `NAME=KEYFILE` with a public key of age or SSH; pass it once for each holder")
	cmd.Flags().IntVar(&f.threshold, "threshold", 0, "number of holders who together can open the sealed file")
}

// given reports whether --holder or --threshold was passed.
func (f *holderFlags) given() bool { return len(f.holders) > 0 || f.hasThreshold() }

func (f *holderFlags) hasThreshold() bool { return f.cmd != nil && f.cmd.Flags().Changed("threshold") }

// holderGroup applies the flags f to old, which is empty for a new file, and returns the
// resulting group. If --holder is given, it replaces the whole list of holders. A name
// without a key file keeps that holder's keys from old.
func (a *app) holderGroup(f holderFlags, old sealed.Group) (sealed.Group, error) {
	if len(old.Holders) == 0 && (len(f.holders) == 0 || !f.hasThreshold()) {
		return sealed.Group{}, failure.Usagef("--holder NAME=KEYFILE is required for each holder, and --threshold for the number who must act together")
	}
	g := old
	if f.hasThreshold() {
		g.Threshold = f.threshold
	}
	if len(f.holders) > 0 {
		g.Holders = nil
	}
	for _, flag := range f.holders {
		h, err := a.parseHolder(flag, old)
		if err != nil {
			return sealed.Group{}, err
		}
		g.Holders = append(g.Holders, h)
	}
	return g, g.Check()
}

// parseHolder parses a value of --holder, which is NAME=KEYFILE or the name of a holder in
// old.
func (a *app) parseHolder(flag string, old sealed.Group) (sealed.Holder, error) {
	if name, file, _ := strings.Cut(flag, "="); file != "" {
		return sealed.ReadHolder(name, file, a.Warnf)
	}
	if h, err := old.Holder(flag); err == nil {
		return h, nil
	}
	// Do not print the value, because it may be a private key.
	return sealed.Holder{}, failure.Usagef("--holder requires NAME=KEYFILE, or the name of a present holder (%s)",
		cmp.Or(strings.Join(old.Names(), ", "), "there is none"))
}

// describeSealed describes f in enough detail for the user to detect a substituted file.
func describeSealed(f *sealed.File) string {
	return fmt.Sprintf("%q, generation %d, held by %s; fingerprint %s", f.Label, f.Generation, f.Group, f.Fingerprint())
}

// explainSealed reports that the file at path was sealed with new shares, and warns if its
// threshold is risky.
func (a *app) explainSealed(path string, f *sealed.File) {
	a.PrintStep("ok", "sealed "+path+" for "+f.Group.String()+"; fingerprint "+f.Fingerprint())
	switch n := len(f.Holders); {
	case f.Threshold == 1:
		a.Warnf("the threshold is 1, so each holder can open the file alone")
	case f.Threshold == n:
		a.Warnf("all %d holders are required, so the content is lost if one of them loses their key", n)
	}
	a.Hintf("give each holder a copy of the file and its fingerprint; each then runs reprosign share check FILE --identity KEY")
}
