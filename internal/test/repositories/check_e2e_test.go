//go:build e2e

package repositories_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// checkInstalls takes a package manager through all forgeries and all uses of the check.
func checkInstalls(t *testing.T, manager packageManager) {
	t.Helper()
	h := newHistory(t, manager.format)
	for _, f := range forgeries {
		if f.aptOnly && manager.format != policy.IndexApt {
			continue
		}
		t.Run("refuses "+f.name, func(t *testing.T) {
			t.Parallel()
			c := h.newTrial(t, manager, f.flags...)
			forged := f.forge(c)
			c.wantRefusal(forged, f.reason)

			// Nothing but the check stood in the way.
			c.run(c.verifier("disable", checkName))
			c.wantUnpacked(c.run(c.upgrade), forged.file)
		})
	}
	for _, u := range uses {
		t.Run(u.name, func(t *testing.T) {
			t.Parallel()
			u.run(h.newTrial(t, manager, u.flags...))
		})
	}
}

const noEvidence = "its evidence is missing"

var forgeries = []struct {
	name, reason string
	flags        []string // of enable
	aptOnly      bool     // pacman itself refuses it
	forge        func(*trial) entry
}{
	{name: "an unbuilt package with forged votes", reason: "votes:", forge: func(c *trial) entry {
		_, keys := c.ownPolicy()
		c.decide(c.unbuilt, evidencetest.Suite, keys...)
		return c.offer(c.unbuilt)
	}},
	{name: "a package under the name of another repository's", reason: noEvidence, forge: func(c *trial) entry {
		return c.offer(c.laterLibc)
	}},
	{name: "a rebuilt package under a higher version", reason: "gives this name and version to the package hello", aptOnly: true, forge: func(c *trial) entry {
		e := truthful(c.hello)
		e.version = c.unbuilt.version()
		c.list(e)
		return e
	}},
	{name: "an entry with other relations than its file", reason: "its relations in the index differ", forge: func(c *trial) entry {
		e := truthful(c.hello)
		e.suggests = "libc"
		c.list(e)
		return e
	}},
	{name: "missing evidence", reason: noEvidence, forge: func(c *trial) entry {
		testkit.Check(c.t, os.Remove(c.served(evidencePath(c.digest(c.hello)))))
		return truthful(c.hello)
	}},
	{name: "missing evidence of the index", reason: "the evidence of the index that lists it is missing", forge: func(c *trial) entry {
		testkit.Check(c.t, os.Remove(c.served(c.list(truthful(c.hello)))))
		return truthful(c.hello)
	}},
	{name: "huge evidence", reason: "its evidence is too large", forge: func(c *trial) entry {
		testkit.Check(c.t, os.Truncate(c.served(evidencePath(c.digest(c.hello))), 4<<30))
		return truthful(c.hello)
	}},
	{name: "evidence of another file", reason: "another file", forge: func(c *trial) entry {
		c.www.Write(c.t, evidencePath(c.digest(c.unbuilt)), string(testkit.Must(os.ReadFile(c.served(evidencePath(c.digest(c.hello)))))))
		return c.offer(c.unbuilt)
	}},
	{name: "evidence of another suite", reason: `suite "testing", expected "stable"`, forge: func(c *trial) entry {
		c.decide(c.unbuilt, otherSuite, c.Rebuilders...)
		return c.offer(c.unbuilt)
	}},
	{name: "fewer operators than the policy requires", reason: "agreement:", forge: func(c *trial) entry {
		c.decide(c.unbuilt, evidencetest.Suite, c.Rebuilders[0])
		return c.offer(c.unbuilt)
	}},
	{name: "fewer operators than the user requires", reason: "2 operators", flags: []string{"--operators", "3"}, forge: func(c *trial) entry {
		return truthful(c.hello)
	}},
	{name: "an older trust file", reason: "trust file is older", forge: func(c *trial) entry {
		c.usePolicies(c.Pinned)
		c.decide(c.unbuilt, evidencetest.Suite, c.retiredKeys...)
		return c.offer(c.unbuilt)
	}},
	{name: "votes by the keys of an older policy", reason: "too few operators agree: 0", forge: func(c *trial) entry {
		e := c.offer(c.unbuilt)
		c.policies = c.policies[:1]
		c.decide(c.unbuilt, evidencetest.Suite, c.retiredKeys...)
		return e
	}},
	{name: "a foreign trust file", reason: "does not follow", forge: func(c *trial) entry {
		own, keys := c.ownPolicy(c.policies...)
		c.usePolicies(append(c.policies, own)...)
		c.decide(c.unbuilt, evidencetest.Suite, keys...)
		return c.offer(c.unbuilt)
	}},
	{name: "a withdrawal that the machine has seen", reason: "withdrawn by admin", forge: func(c *trial) entry {
		c.show(withdrawn)
		c.serve(released)
		c.announce(evidencetest.Lift(c.t, c.Admins[:1], c.withdrawal))
		return c.offer(c.hello)
	}},
	{name: "an exemption by too few admins", reason: noEvidence, forge: func(c *trial) entry {
		now := attest.At(time.Now())
		signers := []attest.SigningKey{c.Admins[0], c.Publisher, c.Signer}
		c.announce(evidencetest.Exempt(c.t, signers, now, now.Add(time.Hour), c.digest(c.unbuilt)))
		return c.offer(c.unbuilt)
	}},
}

var (
	ownLine      = regexp.MustCompile(`(?m)^reprosign.*`)
	allowCommand = regexp.MustCompile(`\S*reprosign-verify allow [^\r\n]*`)
)

var uses = []struct {
	name  string
	flags []string // of enable
	run   func(*trial)
}{
	{name: "prints one line, and leaves another repository alone", flags: []string{"--operators", "2"}, run: func(c *trial) {
		printed := c.wantUpgrade(c.hello, c.world, c.libc)
		if lines := ownLine.FindAllString(printed, -1); len(lines) != 1 || !strings.Contains(lines[0], "2 packages") {
			c.t.Errorf("want one line about 2 packages:\n%s", printed)
		}
		testkit.Check(c.t, os.RemoveAll(c.served(repoevidence.Directory(evidencetest.Suite))))
		c.other.listByHand(truthful(c.laterLibc))
		if printed := c.wantUpgrade(c.laterLibc); ownLine.MatchString(printed) {
			c.t.Errorf("want no line about another repository:\n%s", printed)
		}
	}},
	// So no forgery is refused for a slip of the thief.
	{name: "accepts the thief's evidence if the votes are real", run: func(c *trial) {
		c.decide(c.unbuilt, evidencetest.Suite, c.Rebuilders...)
		c.offer(c.unbuilt)
		c.wantUpgrade(c.unbuilt)
	}},
	{name: "allows one file with the printed command", run: func(c *trial) {
		c.run(allowCommand.FindString(c.wantRefusal(c.offer(c.firmware), noEvidence)))
		c.wantUnpacked(c.run(c.upgrade), c.firmware)
		c.wantRefusal(c.offer(c.unbuilt), noEvidence)
	}},
	{name: "only reports with --warn", flags: []string{"--warn"}, run: func(c *trial) {
		c.offer(c.unbuilt)
		harness.Expect(c.t, c.wantUpgrade(c.unbuilt), c.unbuilt.String(), noEvidence)
	}},
	{name: "shows an exemption by the admins", run: func(c *trial) {
		c.serve(exempted)
		harness.Expect(c.t, c.wantUpgrade(c.firmware), "exempt", "firmware", c.Admins[0].Name(), c.Admins[1].Name())
	}},
	{name: "accepts a package whose withdrawal was lifted", run: func(c *trial) {
		c.show(withdrawn)
		c.serve(lifted)
		c.wantUpgrade(c.hello)
	}},
	{name: "has a status until it is disabled", run: func(c *trial) {
		harness.Expect(c.t, c.run(c.verifier("status")), checkName, evidencetest.Suite, "policy 2")
		c.run(c.verifier("disable", checkName))
		if printed := c.run(c.verifier("status")); strings.Contains(printed, evidencetest.Suite) {
			c.t.Errorf("the status after disable:\n%s", printed)
		}
	}},
}
