//go:build e2e

package repositories_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EAKernelThatIsExemptByNameReachesUsersUntilTheAdminsEndThat(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	repoAdd := repoTools[2]
	l := newRepoFixture(t, repoAdd, programs, func(p *policy.Policy) {
		p.Suites[0].Indexes[0].ExemptNames = true
		p.Suites[0].Indexes[0].KeepExempted = true
	})
	l.random = rand.New(rand.NewPCG(1, 1))
	now := attest.At(time.Now())
	l.Write(t, "list.txt", "firefox\nkernel # its modules are signed with a new key each time\n")
	l.Run(t, 0, "reprosign", "index", "exempt", "--packages-from", "list.txt", "--until", now.Add(time.Hour).String(), "--reason", "differs", "--key", "alice.pem", "--out", "e.json")
	printed := l.Run(t, 0, "reprosign", "index", "exempt", "e.json", "--key", "bob.pem")
	harness.Expect(t, printed, "2 packages in suite stable: firefox kernel", "a publisher alone chooses")
	l.awaitSigner()
	l.wantPublished(l.packed("kernel", 1))
	harness.Expect(t, l.wantPublished(l.packed("kernel", 2)), "1 exempt")
	harness.Expect(t, l.Run(t, 0, "reprosign", "explain", l.packed("kernel", 4).path), "have exempted the name kernel in suite stable", "needs no release")

	t.Run("with the check", func(t *testing.T) {
		testkit.Require(t, testkit.Capabilities)
		m := pacmanOf("/", "").start(t, l.machineSetup(programs, []*packageFile{l.packed("kernel", 0)}, l.source(l.server)))
		refusing := m.verifier(append(l.enable(l.server), "--refuse-exempt", "names")...)
		out, err := m.shell(refusing + "\n" + m.update + "\n" + m.upgrade).CombinedOutput()
		if err == nil {
			t.Errorf("the upgrade is not refused:\n%s", out)
		}
		harness.Expect(t, string(out), "it is not rebuilt but exempt")
		out, err = m.shell(m.verifier(l.enable(l.server)...) + "\n" + m.upgrade).CombinedOutput()
		if err != nil {
			t.Errorf("the upgrade fails: %v\n%s", err, out)
		}
		harness.Expect(t, string(out), "all its versions are exempted by")
	})

	// The admins end the exemption with a newer approval.
	at := attest.At(time.Now()) + 1
	l.submitAndAwait(bus.WithdrawRequest{Approval: l.ExemptNames(t, at, at+1, "kernel")})
	testkit.Eventually(t, "the end of the exemption", func() bool { return attest.At(time.Now()) > at })
	harness.Expect(t, l.wantPublished(l.newRebuilt()), "machines with reprosign-verify refuse", "the exemption of its name ended")
	l.wantNotPublished(l.packed("kernel", 3), "the exemption of its name has ended")
	ended := l.packed("kernel", 5)
	harness.Expect(t, l.Run(t, 0, "reprosign", "explain", ended.path), "name kernel in suite stable ended at", "renew the exemption")
	l.exemptBetween(now, now.Add(time.Hour), ended)
	harness.Expect(t, l.Run(t, 0, "reprosign", "explain", ended.path), "have exempted this file until")
}
