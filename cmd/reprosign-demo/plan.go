package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// plan detects which features this machine supports, and chooses the releases accordingly.
func (d *demo) plan(ctx context.Context) error {
	work, err := d.workspace.makeDirectory(passableDir, "probe")
	if err != nil {
		return err
	}
	box, err := sandbox.Open(ctx, sandbox.Config{WorkDir: work})
	if err != nil {
		return failure.InlineAdvice(err)
	}
	if d.architecture, err = architecture(); err != nil {
		return err
	}
	if d.goCommand, err = findGo(ctx); err != nil {
		return err
	}
	if d.shared, err = d.workspace.makeDirectory(publicDir, "shared"); err != nil {
		return err
	}
	d.screen.section("What will happen")
	d.screen.explain("Four rebuilders build the same source. A hardware security module (HSM, here in software) signs the result only\n" +
		"if at least three of them get the same files. Every party runs on this machine, as a process with its own keys.\n" +
		"The first column shows the seconds since the start.")
	// IsolationUID is the fallback sandbox, whose only protection is a separate user for
	// each build.
	if box.Level() == attest.IsolationUID {
		why := fmt.Errorf("builds run as separate users but can use the network, because the full sandbox does not work here (%s)", box.Report().Cause())
		d.skip("network isolation", failure.Advise(why, "%s", box.Report().Advice()))
	} else {
		d.screen.event("sandbox", "works on this machine: builds get no network and cannot read any key")
	}
	// Releases that need no mirror come first, so that a slow mirror does not delay the
	// first signature.
	d.releases = append(d.goReleases(), d.stampedRelease())
	return d.planDebian(ctx, box)
}

// planDebian adds the releases that need Debian's archive.
func (d *demo) planDebian(ctx context.Context, box *sandbox.Sandbox) error {
	var err error
	if d.archives, err = debianArchives(ctx); err != nil {
		d.skip("all that needs Debian's archive", err)
		return ctx.Err()
	}
	if d.all {
		// Build environments require a sandbox that can run with its own root file system.
		if err := box.CheckRoots(ctx); err != nil {
			d.skip("build environments and the Git tag", err)
		} else {
			tagged := d.taggedRelease()
			d.releases = append(d.releases, d.debianRelease(true), tagged)
			return d.tagProject(ctx, tagged)
		}
	}
	d.releases = append(d.releases, d.debianRelease(false))
	return nil
}

// unavailableError is the reason why this machine or its network cannot build a release.
// The demo skips that release and continues.
type unavailableError string

func (e unavailableError) Error() string { return string(e) }

// skip prints, and records in the summary, that the demo skips the part what for the reason
// why.
func (d *demo) skip(what string, why error) {
	line := what + ": " + oneLine(failure.InlineAdvice(why).Error())
	d.summary.Skipped = append(d.summary.Skipped, line)
	d.screen.notable("demo", "leaves out %s", line)
}

// oneLine collapses text from another program or a server into a single line that is safe
// to print.
func oneLine(text string) string { return words.Plain(strings.Join(strings.Fields(text), " ")) }
