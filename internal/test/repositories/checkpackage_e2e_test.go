//go:build e2e

package repositories_test

import (
	"os"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func forgedPackageScenarios() (all []scenario) {
	for _, f := range forgedPackages {
		all = append(all, scenario{name: "refuses " + f.name, only: f.only, flags: f.flags, run: func(c *checkFixture) {
			forged := f.forge(c)
			printed := c.wantRefusal(forged, f.reason)
			c.wantNoAdviceToAllow(printed)

			// Nothing but the check stood in the way.
			c.run(c.verifier("disable", checkName))
			c.wantUnpacked(c.run(c.upgrade), forged.file)
		}})
	}
	return all
}

const noEvidence = "its evidence is missing"

// forgedPackages lists packages that the check must refuse although their index verifies.
var forgedPackages = []struct {
	name, reason string
	flags        []string           // for reprosign-verify enable
	only         policy.IndexFormat // set if the other package manager itself refuses it
	forge        func(*checkFixture) entry
}{
	{name: "an unbuilt package with forged votes", reason: "votes:", forge: func(c *checkFixture) entry {
		_, keys := c.ownPolicy()
		c.decide(c.unbuilt, evidencetest.Suite, keys...)
		return c.offer(c.unbuilt)
	}},
	{name: "a package under the name of another repository's", reason: noEvidence, forge: func(c *checkFixture) entry {
		return c.offer(c.laterLibc)
	}},
	{name: "a rebuilt package under a higher version", reason: "gives this name and version to the package hello", only: policy.IndexApt, forge: func(c *checkFixture) entry {
		e := truthful(c.hello)
		e.version = c.unbuilt.version()
		c.list(e)
		return e
	}},
	{name: "an entry with other relations than its file", reason: "its relations in the index differ", forge: func(c *checkFixture) entry {
		e := truthful(c.hello)
		e.suggests = "libc"
		c.list(e)
		return e
	}},
	{name: "missing evidence", reason: noEvidence, forge: func(c *checkFixture) entry {
		testkit.Check(c.t, os.Remove(c.served(evidencePath(c.digest(c.hello)))))
		return truthful(c.hello)
	}},
	{name: "huge evidence", reason: "its evidence is too large", forge: func(c *checkFixture) entry {
		testkit.Check(c.t, os.Truncate(c.served(evidencePath(c.digest(c.hello))), 4<<30))
		return truthful(c.hello)
	}},
	{name: "evidence of another file", reason: "another file", forge: func(c *checkFixture) entry {
		c.www.Write(c.t, evidencePath(c.digest(c.unbuilt)), string(testkit.Must(os.ReadFile(c.served(evidencePath(c.digest(c.hello)))))))
		return c.offer(c.unbuilt)
	}},
	{name: "evidence of another suite", reason: `suite "testing", expected "stable"`, forge: func(c *checkFixture) entry {
		c.decide(c.unbuilt, otherSuite, c.Rebuilders...)
		return c.offer(c.unbuilt)
	}},
	{name: "fewer operators than the policy requires", reason: "agreement:", forge: func(c *checkFixture) entry {
		c.decide(c.unbuilt, evidencetest.Suite, c.Rebuilders[0])
		return c.offer(c.unbuilt)
	}},
	{name: "fewer operators than the user requires", reason: "2 operators", flags: []string{"--operators", "3"}, forge: func(c *checkFixture) entry {
		return truthful(c.hello)
	}},
	{name: "what one operator built under an earlier policy", reason: "built by 1 operator", forge: func(c *checkFixture) entry {
		c.serve(builtAlone)
		return truthful(c.solo)
	}},
	{name: "votes under an older trust file", reason: "too few operators agree: 0", forge: func(c *checkFixture) entry {
		e := c.offer(c.unbuilt)
		c.usePolicies(c.Pinned)
		c.decide(c.unbuilt, evidencetest.Suite, c.retiredKeys...)
		return e
	}},
	{name: "votes by the keys of an older policy", reason: "too few operators agree: 0", forge: func(c *checkFixture) entry {
		e := c.offer(c.unbuilt)
		c.policies = c.policies[:1]
		c.decide(c.unbuilt, evidencetest.Suite, c.retiredKeys...)
		return e
	}},
	{name: "a foreign trust file", reason: "does not follow", forge: func(c *checkFixture) entry {
		e := c.offer(c.unbuilt)
		own, keys := c.ownPolicy(c.policies...)
		c.usePolicies(append(c.policies, own)...)
		c.decide(c.unbuilt, evidencetest.Suite, keys...)
		return e
	}},
	{name: "a withdrawal that the machine has seen", reason: "withdrawn by admin", forge: func(c *checkFixture) entry {
		c.serveAndUpdate(withdrawn)
		c.serve(released)
		c.serveApproval(evidencetest.Lift(c.t, c.Admins[:1], c.withdrawal))
		return c.offer(c.hello)
	}},
	{name: "an exemption by too few admins", reason: noEvidence, forge: func(c *checkFixture) entry {
		now := attest.At(time.Now())
		signers := []attest.SigningKey{c.Admins[0], c.Publisher, c.Signer}
		c.serveApproval(evidencetest.Exempt(c.t, signers, now, now.Add(time.Hour), c.digest(c.unbuilt)))
		return c.offer(c.unbuilt)
	}},
}
