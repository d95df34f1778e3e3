package main

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
)

// printClaimDifferences says how the claimed files differ from the files of a release. If the
// rebuilders' files are not available, it names the command that builds and compares them here.
func (a *app) printClaimDifferences(ctx context.Context, c *publisher.Client, d *query.Release, w afterSubmit) {
	for _, file := range c.CompareClaim(ctx, d, w.Local) {
		a.Say("differs", file.Path+", compared with the rebuilders' file")
		for _, line := range file.Lines {
			a.showLogLine(line)
		}
	}
	if d.Code.Kind != policy.ReasonClaimDiffers || d.Git == nil || len(w.Local) == 0 {
		return
	}
	environment := []string{"--suite", d.Suite}
	if w.noEnvironment {
		environment = []string{"--no-environment"}
	}
	command := slices.Concat([]string{"reprosign", "build"}, environment, []string{"--compare"}, w.Local)
	a.Warnf("your files may differ only in time stamps, or contain a file that the tag does not produce; find out before you release without them")
	a.Hintf("in a checkout of the tag, this lists the added, missing and changed members: %s", words.Shell(command...))
}
