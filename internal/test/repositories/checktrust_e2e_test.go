//go:build e2e

package repositories_test

import (
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var (
	trustPath   = evidencelayout.TrustPath(evidencetest.Suite)
	noticesPath = evidencelayout.NoticesPath(evidencetest.Suite)
)

// trustScenarios have a trust file or a list of withdrawals that the machine cannot use.
var trustScenarios = []scenario{
	{name: "only warns of a missing trust file", run: func(c *checkFixture) {
		testkit.Check(c.t, os.Remove(c.served(trustPath)))
		harness.Expect(c.t, c.wantUpgrade(c.hello), "warning", "the trust file is missing")
	}},
	{name: "ignores an older trust file", run: func(c *checkFixture) {
		c.put(trustPath, evidence.Trust{Policy: c.Pinned})
		c.wantUpgrade(c.hello)
		harness.Expect(c.t, c.run(c.verifier("status")), "policy 2")
	}},
	{name: "only warns of a damaged trust file", run: func(c *checkFixture) {
		c.www.Write(c.t, trustPath, "<html>")
		harness.Expect(c.t, c.wantUpgrade(c.hello), "warning", "trust file is invalid")
	}},
	{name: "only warns of a missing list of withdrawals", run: func(c *checkFixture) {
		testkit.Check(c.t, os.Remove(c.served(noticesPath)))
		harness.Expect(c.t, c.wantUpgrade(c.hello), "warning", "the list of withdrawals is missing")
	}},
	{name: "only warns of a damaged list of withdrawals", run: func(c *checkFixture) {
		c.www.Write(c.t, noticesPath, "<html>")
		harness.Expect(c.t, c.wantUpgrade(c.hello), "warning", "list of withdrawals is invalid")
	}},
	{name: "says how to get past a policy of a later format", run: func(c *checkFixture) {
		c.useSuccessor(func(*policy.Policy) {})
		c.makeNewestPolicyUnreadable(trustPath)
		c.wantUpgradeAdvice(c.wantRefusal(truthful(c.hello), "format"))

		c.wantUnpacked(c.run(c.install+" libc"), c.libc)
		c.wantUnpacked(c.run(c.installFile+" "+words.Shell(c.in(c.hello.path))), c.hello)
	}},
	{name: "upgrades other repositories beside an index of a later policy format", run: func(c *checkFixture) {
		c.wantUpgrade(c.hello)
		c.useSuccessor(func(*policy.Policy) {})
		c.makeNewestPolicyUnreadable(trustPath, c.list(truthful(c.unbuilt)))
		c.other.listByHand(truthful(c.laterLibc))

		c.run(c.interruptedUpdate)
		c.wantUpgradeAdvice(c.wantNoChange(c.upgrade))
		c.wantUnpacked(c.run(c.upgrade), c.hello, c.laterLibc)
	}},
}

// useSuccessor serves a further policy that the real admins have signed.
func (c *checkFixture) useSuccessor(change func(*policy.Policy)) {
	c.usePolicies(append(c.policies, c.Successor(c.t, change))...)
}

// makeNewestPolicyUnreadable gives the newest policy a later format in some served files. This
// program cannot encode such files itself.
func (c *checkFixture) makeNewestPolicyUnreadable(files ...string) {
	readable := c.policies[len(c.policies)-1]
	later := c.SealLater(c.t, c.policy().Policy, evidencetest.LaterFormat())
	for _, file := range files {
		replaceInFile(c.t, c.served(file), string(testkit.Must(readable.Encode())), string(testkit.Must(later.Encode())))
	}
}

// wantUpgradeAdvice checks that printed contains the command that upgrades the verifier
// from a file, and does not warn of a stolen key.
func (c *checkFixture) wantUpgradeAdvice(printed string) {
	c.t.Helper()
	commands := map[policy.IndexFormat]string{policy.IndexApt: "apt install ./", policy.IndexPacman: "pacman -U"}
	harness.Expect(c.t, printed, commands[c.tool.format])
	if strings.Contains(printed, mayBeStolen) {
		c.t.Errorf("a policy that the admins signed is taken for a theft:\n%s", printed)
	}
}
