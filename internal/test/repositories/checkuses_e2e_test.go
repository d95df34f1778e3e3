//go:build e2e

package repositories_test

import (
	"os"
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var (
	ownLine      = regexp.MustCompile(`(?m)^reprosign.*`)
	allowCommand = regexp.MustCompile(`\S*reprosign-verify allow [^\r\n]*`)
)

var usageScenarios = []scenario{
	{name: "prints one line and leaves another repository alone", flags: []string{"--operators", "2"}, run: func(c *checkFixture) {
		printed := c.wantUpgrade(c.hello, c.world, c.libc)
		if lines := ownLine.FindAllString(printed, -1); len(lines) != 1 || !strings.Contains(lines[0], "2 packages") {
			c.t.Errorf("want one line about 2 packages:\n%s", printed)
		}
		testkit.Check(c.t, os.RemoveAll(c.served(evidencelayout.Directory(evidencetest.Suite))))
		c.other.listByHand(truthful(c.laterLibc))
		if printed := c.wantUpgrade(c.laterLibc); ownLine.MatchString(printed) {
			c.t.Errorf("want no line about another repository:\n%s", printed)
		}
	}},
	{name: "verifies a source that needs no signature and whose key apt lacks", only: policy.IndexApt, run: func(c *checkFixture) {
		c.thief.source.signed = signedNothing
		c.thief.source.key = c.strangerKey
		c.start(c.manager, c.setup(c.sources()...))
		c.enableCheck()
		harness.Expect(c.t, c.wantUpgrade(c.hello), "2 packages from "+checkName)
	}},
	// This control case shows that forgeries are not refused merely because of a mistake in
	// the thief's code.
	{name: "accepts the thief's evidence if the votes are real", run: func(c *checkFixture) {
		c.decide(c.unbuilt, evidencetest.Suite, c.Rebuilders...)
		c.offer(c.unbuilt)
		c.wantUpgrade(c.unbuilt)
	}},
	{name: "installs a file that the user has permitted", run: func(c *checkFixture) {
		c.offer(c.firmware)
		c.run(c.verifier("allow", checkName, c.digest(c.firmware).String()))
		c.wantUpgrade(c.firmware)
		c.wantRefusal(c.offer(c.unbuilt), noEvidence)
	}},
	{name: "prints how to permit a file if the rule is not all", run: func(c *checkFixture) {
		c.useSuccessor(func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexReport })
		printed := c.wantRefusal(c.offer(c.firmware), noEvidence)
		c.run(allowCommand.FindString(printed))
		c.wantUnpacked(c.run(c.upgrade), c.firmware)
	}},
	{name: "requires the name of the suite if several fit", run: func(c *checkFixture) {
		printed := c.wantNoChange(c.verifier(c.enable(c.thief.source.url)...))
		harness.Expect(c.t, printed, "--suite", evidencetest.Suite, otherSuite)
	}},
	{name: "only reports with --warn", flags: []string{"--warn"}, run: func(c *checkFixture) {
		c.offer(c.unbuilt)
		harness.Expect(c.t, c.wantUpgrade(c.unbuilt), c.unbuilt.String(), noEvidence)
	}},
	{name: "only reports a forged index with --warn", flags: []string{"--warn"}, run: func(c *checkFixture) {
		c.listByHand(truthful(c.unbuilt))
		harness.Expect(c.t, c.wantUpgrade(c.unbuilt), doesNotVerify)
	}},
	{name: "shows an exemption by the admins", run: func(c *checkFixture) {
		c.serve(exempted)
		harness.Expect(c.t, c.wantUpgrade(c.firmware), "exempt", "firmware", c.Admins[0].Name(), c.Admins[1].Name())
	}},
	{name: "accepts a package whose withdrawal was lifted", run: func(c *checkFixture) {
		c.serveAndUpdate(withdrawn)
		c.serve(lifted)
		c.wantUpgrade(c.hello)
	}},
	{name: "has a status until it is disabled", run: func(c *checkFixture) {
		harness.Expect(c.t, c.run(c.verifier("status")), checkName, evidencetest.Suite, "policy 2")
		c.run(c.verifier("disable", checkName))
		if printed := c.run(c.verifier("status")); strings.Contains(printed, evidencetest.Suite) {
			c.t.Errorf("the status after disable:\n%s", printed)
		}
	}},
}
