//go:build e2e

package repositories_test

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// offlineScenarios install packages that were downloaded while the server was running.
var offlineScenarios = []scenario{
	{name: "upgrades offline", run: func(c *checkFixture) {
		c.run(c.update)
		c.download(c.fullUpgrade)
		c.wantOffline(c.upgrade, c.hello, c.world, c.libc)
	}},
	{name: "upgrades offline from a large index", run: func(c *checkFixture) {
		c.listAmongMany(c.hello)
		c.run(c.update)
		c.download(c.fullUpgrade)
		c.wantOffline(c.upgrade, c.hello, c.libc)
	}},
	{name: "installs a new package offline", run: func(c *checkFixture) {
		c.decide(c.newcomer, evidencetest.Suite, c.Rebuilders...)
		c.offer(c.newcomer)
		c.verifyUpdate()
		install := c.install + " " + c.newcomer.name
		c.run(install + " " + c.downloadOnly)
		c.wantOffline(install, c.newcomer)
	}},
	{name: "installs a new package offline from a large index", run: func(c *checkFixture) {
		c.decide(c.newcomer, evidencetest.Suite, c.Rebuilders...)
		c.listAmongMany(c.newcomer)
		c.run(c.update)
		install := c.install + " " + c.newcomer.name
		c.download(install)
		c.wantOffline(install, c.newcomer)
	}},
	{name: "refuses an unbuilt package offline", run: func(c *checkFixture) {
		c.offer(c.unbuilt)
		c.run(c.update)
		c.download(c.fullUpgrade)
		c.site.Close()
		harness.Expect(c.t, c.wantNoChange(c.upgrade), refusalOf(truthful(c.unbuilt)))
	}},
	{name: "remembers a withdrawal offline", run: func(c *checkFixture) {
		c.run(c.update)
		c.download(c.fullUpgrade)
		c.serve(withdrawn)
		c.run(c.verifier("refresh"))
		c.site.Close()
		harness.Expect(c.t, c.wantNoChange(c.upgrade), refusalOf(truthful(c.hello)), "withdrawn by admin")
	}},
}

// download runs command in download-only mode. pacman runs no hook in that mode, so
// download then runs refresh, as a pacman user would.
func (c *checkFixture) download(command string) {
	c.t.Helper()
	c.run(command + " " + c.downloadOnly)
	if c.tool.format == policy.IndexPacman {
		c.run(c.verifier("refresh"))
	}
}

// wantOffline stops the server, and checks that command still installs files and prints a
// warning.
func (c *checkFixture) wantOffline(command string, files ...*packageFile) {
	c.t.Helper()
	c.site.Close()
	printed := c.run(command)
	c.wantUnpacked(printed, files...)
	harness.Expect(c.t, printed, "warning", "unavailable", "built by at least")
}

// listAmongMany serves an index that lists f among so many packages that the machine does
// not download the evidence for all of them.
func (c *checkFixture) listAmongMany(f *packageFile) {
	const many = 300
	entries := []entry{truthful(f)}
	for i := range many {
		entries = append(entries, entry{file: c.world, name: fmt.Sprintf("filler%d", i), version: c.world.version()})
	}
	c.list(entries...)
}
