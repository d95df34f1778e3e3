//go:build e2e

package repositories_test

import (
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	doesNotVerify = "does not verify"
	mayBeStolen   = "may be stolen"
)

// forgedIndex is an index that must have no influence on a machine.
type forgedIndex struct {
	name  string
	only  policy.IndexFormat
	forge func(*checkFixture)
	// wantHarm checks what an upgrade has done to a machine without the check.
	wantHarm func(c *checkFixture, printed string)
}

var forgedIndexes = []forgedIndex{
	{name: "a signature made by hand", wantHarm: wantUnbuilt, forge: func(c *checkFixture) {
		c.listByHand(truthful(c.unbuilt))
	}},
	{name: "missing evidence", wantHarm: wantUnbuilt, forge: func(c *checkFixture) {
		testkit.Check(c.t, os.Remove(c.served(c.list(truthful(c.unbuilt)))))
	}},
	{name: "folded fields", only: policy.IndexApt, wantHarm: wantUnbuilt, forge: func(c *checkFixture) {
		c.signByHand(c.writeFoldedRelease(c.unbuilt), asGPG)
	}},
	{name: "folded fields and valid evidence", only: policy.IndexApt, wantHarm: wantUnbuilt, forge: func(c *checkFixture) {
		c.signWithEvidence(c.writeFoldedRelease(c.unbuilt))
	}},
	{name: "a repeated field and valid evidence", only: policy.IndexPacman, wantHarm: wantUnbuilt, forge: func(c *checkFixture) {
		c.serveAs(c.unbuilt.path, c.read(c.unbuilt.path))
		desc := describe(append([]field{{"FILENAME", c.hello.path}}, c.pacmanFields(c.unbuilt)...))
		c.signWithEvidence([]byte(tarOf(c.t, []field{{entryDir(c.unbuilt) + "/desc", desc}})))
	}},
	{name: "forged relations of another repository's file", only: policy.IndexApt, wantHarm: wantWorldRemoved, forge: func(c *checkFixture) {
		c.serveAs("pool/"+c.libc.path, c.read(c.libc.path))
		list := paragraph(append(c.aptFields(c.libc), field{"Conflicts", "world"}))
		c.signByHand(c.writeList(list), asGPG)
		c.upgrade = c.fullUpgrade // a plain upgrade removes nothing
	}},
}

func wantUnbuilt(c *checkFixture, printed string) { c.wantUnpacked(printed, c.unbuilt) }

func wantWorldRemoved(c *checkFixture, printed string) {
	if _, installed := c.unpacked()["world"]; installed {
		c.t.Errorf("world is still installed:\n%s", printed)
	}
}

// writeFoldedRelease lists a file so that apt installs it from the directory of unfinished downloads.
func (x *thief) writeFoldedRelease(f *packageFile) []byte {
	d := draft{fields: x.aptFields(f)}
	name := "pool/" + f.path + "\n\tx"
	d.set("Filename", name)
	d.set("SHA256", "\n "+x.digest(f).String())
	x.serveAs(name, x.read(f.path))
	return x.writeList(paragraph(d.fields))
}

func forgedIndexScenarios() (all []scenario) {
	for _, f := range forgedIndexes {
		all = append(all, scenario{name: "an upgrade refuses an index with " + f.name, only: f.only, run: f.refuseInUpgrade})
		if f.only != policy.IndexPacman { // pacman runs no hook when it gets an index
			all = append(all, scenario{name: "an update refuses an index with " + f.name, only: policy.IndexApt, run: f.refuseInUpdate})
		}
	}
	return slices.Concat(all, firstIndexScenarios, steeringScenarios)
}

func (f forgedIndex) refuseInUpdate(c *checkFixture) {
	c.verifyUpdate()
	f.forge(c)
	c.wantAlarm(c.run(c.update))
	c.wantUnpacked(c.run(c.upgrade), c.hello, c.world, c.libc)
}

func (f forgedIndex) refuseInUpgrade(c *checkFixture) {
	c.verifyUpdate()
	f.forge(c)
	c.run(c.interruptedUpdate)
	c.wantAlarm(c.wantNoChange(c.upgrade))
	c.wantUnpacked(c.run(c.upgrade), c.hello, c.world, c.libc)

	// Nothing but the check stood in the way.
	upgrade := c.upgrade
	c.start(c.manager, c.setup(c.sources()...))
	c.run(c.update)
	f.wantHarm(c, c.run(upgrade))
}

// firstIndexScenarios begin before the machine has verified any index.
var firstIndexScenarios = []scenario{
	{name: "an update drops a forged first index", only: policy.IndexApt, run: func(c *checkFixture) {
		c.listByHand(truthful(c.unbuilt))
		c.wantAlarm(c.run(c.update))
		c.wantUnpacked(c.run(c.upgrade), c.firstHello(), c.libc)

		c.offer(c.hello)
		c.wantUpgrade(c.hello)
	}},
	{name: "an upgrade drops a forged first index", run: func(c *checkFixture) {
		c.listByHand(truthful(c.unbuilt))
		c.run(c.interruptedUpdate)
		c.wantAlarm(c.wantNoChange(c.upgrade))

		c.offer(c.hello)
		c.wantUpgrade(c.hello, c.libc)
	}},
	{name: "enable keeps the index that is already stored", run: func(c *checkFixture) {
		c.run(c.verifier("disable", checkName))
		c.run(c.update)
		c.enableCheck()

		c.listByHand(truthful(c.unbuilt))
		c.run(c.interruptedUpdate)
		c.wantNoChange(c.upgrade)
		c.wantUnpacked(c.run(c.upgrade), c.hello)
	}},
	{name: "enable reports a forged index that is already stored", run: func(c *checkFixture) {
		c.run(c.verifier("disable", checkName))
		c.listByHand(truthful(c.unbuilt))
		c.run(c.update)
		harness.Expect(c.t, c.run(c.enableScript()), doesNotVerify)
		c.wantAlarm(c.wantNoChange(c.upgrade))
	}},
}

// steeringScenarios simulate a thief who controls the signer's host and lists a file of
// another repository.
var steeringScenarios = []scenario{
	{name: "refuses forged relations of another repository's file despite valid evidence", only: policy.IndexApt, run: func(c *checkFixture) {
		c.listOthersFile(field{"Conflicts", "world"})
		c.run(c.update)
		harness.Expect(c.t, c.wantNoChange(c.fullUpgrade), "its relations in the index differ", mayBeStolen)
	}},
	{name: "installs another repository's file that the index lists truthfully", only: policy.IndexApt, run: func(c *checkFixture) {
		c.listOthersFile()
		c.wantUpgrade(c.libc)
	}},
}

// listOthersFile serves an index with valid evidence, which lists the other repository's libc with some more fields.
func (c *checkFixture) listOthersFile(more ...field) {
	c.serveAs("pool/"+c.libc.path, c.read(c.libc.path))
	c.signWithEvidence(c.writeList(paragraph(append(c.aptFields(c.libc), more...))))
}

// wantAlarm checks that printed warns of a possible key theft, names the admins to notify,
// and offers no way to bypass the check.
func (c *checkFixture) wantAlarm(printed string) {
	c.t.Helper()
	harness.Expect(c.t, printed, doesNotVerify, mayBeStolen, c.Admins[0].Name(), c.Admins[1].Name())
	if strings.Contains(printed, "allow") {
		c.t.Errorf("the message about a forged index has the word allow:\n%s", printed)
	}
}
