//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// mirrorScenarios have sources that are not enabled, but accept the key of the enabled repository.
var mirrorScenarios = []scenario{
	{name: "verifies the packages of a second mirror", second: honestMirror, run: func(c *checkFixture) {
		c.second.decide(c.unbuilt, evidencetest.Suite, c.Rebuilders...)
		c.second.list(truthful(c.unbuilt))
		harness.Expect(c.t, c.wantUpgrade(c.unbuilt, c.world), "2 packages from "+checkName)
	}},
	{name: "refuses an unbuilt package of a second mirror", second: honestMirror, run: func(c *checkFixture) {
		c.second.list(truthful(c.unbuilt))
		c.wantRefusal(truthful(c.unbuilt), noEvidence)
	}},
	{name: "refuses a forged index of a second mirror", second: honestMirror, run: func(c *checkFixture) {
		c.verifyUpdate()
		c.second.listByHand(truthful(c.unbuilt))
		c.run(c.interruptedUpdate)
		c.wantAlarm(c.wantNoChange(c.upgrade))
		c.wantUnpacked(c.run(c.upgrade), c.hello, c.libc)
	}},
	// apt only links to the lists of a file: source, so they can change after it has compared their digests.
	{name: "refuses a list that changed after the update", only: policy.IndexApt, second: localMirror, run: func(c *checkFixture) {
		c.second.offer(c.hello)
		c.run(c.update)
		c.second.writeIndex([]entry{truthful(c.unbuilt)})
		harness.Expect(c.t, c.wantNoChange(c.upgrade), strayList)
		c.wantUnpacked(c.run(c.upgrade), c.hello, c.libc)
	}},
	{name: "follows the repository to another URL", only: policy.IndexApt, run: func(c *checkFixture) {
		c.moveRepository("moved")
		harness.Expect(c.t, c.wantUpgrade(c.hello, c.world), "2 packages from "+checkName)
		c.wantRefusal(c.offer(c.unbuilt), noEvidence)
	}},
	{name: "refuses a foreign package that is signed with our key", only: policy.IndexPacman, second: unsignedDatabase, run: func(c *checkFixture) {
		c.second.listSignedPackage(c.laterLibc, c.indexKey())
		c.run(c.update)
		harness.Expect(c.t, c.wantNoChange(c.upgrade), c.laterLibc.String(), "is refused", mayBeStolen)

		c.run(c.verifier("disable", checkName))
		c.wantUnpacked(c.run(c.upgrade), c.laterLibc)
	}},
	{name: "leaves a foreign package with a foreign signature alone", only: policy.IndexPacman, second: unsignedDatabase, run: func(c *checkFixture) {
		c.second.listSignedPackage(c.laterLibc, c.otherKey)
		c.wantUpgrade(c.hello, c.laterLibc)
	}},
}

// honestMirror is a copy of the repository at another URL. In pacman.conf it needs another name too.
func honestMirror(c *checkFixture) *thief {
	if c.tool.format == policy.IndexPacman {
		x := c.newThief(c.t, c.site, "mirror", "second", c.indexKey())
		x.serveRenamed(released)
		return x
	}
	x := c.newThief(c.t, c.site, "mirror", c.indexName(), c.indexKey())
	x.serve(released)
	return x
}

func localMirror(c *checkFixture) *thief {
	x := honestMirror(c)
	x.source.url = "file:" + x.www.Dir
	return x
}

// unsignedDatabase is a repository that signs only its packages, as Arch Linux does.
func unsignedDatabase(c *checkFixture) *thief {
	x := c.newThief(c.t, c.site, "distribution", "core", c.otherKey)
	x.source.signed = signedPackages
	return x
}

// listSignedPackage serves an unsigned database with one signed package.
func (x *thief) listSignedPackage(f *packageFile, key repositoryKey) {
	x.serveAs(x.indexPath(), x.writeDatabase([]entry{truthful(f)}))
	x.serveAs(f.path+".sig", key.sign(binarySignature, x.read(f.path), asGPG))
}

// moveRepository gives the repository another directory of its site, and changes apt's sources.
func (c *checkFixture) moveRepository(dir string) {
	before := c.thief
	c.thief = c.newThief(c.t, c.site, dir, before.source.name, before.source.key)
	testkit.Check(c.t, os.Rename(before.www.Dir, c.www.Dir))
	for _, file := range testkit.Must(filepath.Glob(filepath.Join(c.root, "etc/apt/sources.list.d/0.*"))) {
		replaceInFile(c.t, file, before.source.url, c.thief.source.url)
	}
}
