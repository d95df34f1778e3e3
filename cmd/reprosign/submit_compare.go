package main

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/release/submit"
)

// printClaimDifferences prints how the publisher's claim (the files of its own build, in
// flags.Local) differs from the files that the rebuilders built for release. If a release
// from Git cannot be compared completely, it suggests the command that builds and compares
// the files locally.
func (a *app) printClaimDifferences(ctx context.Context, c *submit.Client, release *query.Release, flags submitFlags) {
	if len(flags.Local) == 0 {
		return
	}
	files, err := c.CompareWholeClaim(ctx, release, flags.Local)
	for _, file := range files {
		a.Say("differs", file.Path+", compared with the rebuilders' file")
		for _, line := range file.Lines() {
			a.showLogLine(line)
		}
	}
	if err != nil {
		a.Warnf("your files are not compared with the rebuilders' files: %v", err)
	}
	incomplete := err != nil || slices.ContainsFunc(files, func(file submit.Comparison) bool { return file.Err != nil })
	if !incomplete || release.Git == nil {
		return
	}
	environment := []string{"--suite", release.Suite}
	if flags.noEnvironment {
		environment = []string{"--no-environment"}
	}
	command := slices.Concat([]string{"build"}, environment, []string{"--compare"}, flags.Local)
	a.Hintf("in a checkout of the tag, this builds the files and compares them with yours: %s", a.invocation().Here(command...))
}
