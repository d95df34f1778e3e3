//go:build long

package repositories_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongARenewedLiftReachesAMachineThatMissedTheFirstAndFreesNothingElse(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, func(p *policy.Policy) {
		p.Suites[0].Kinds = []string{packaging.Deb, packaging.File}
	})
	files := l.releaseOf(1, "bad", "good")
	bad, good := files[0], files[1]
	l.wantPublished(good)
	programs := filepath.Dir(testkit.Must(os.Readlink(l.in("reprosign"))))
	m := hostApt.start(t, l.machineSetup(programs, []*packageFile{l.packed("good", 0)}, l.source(l.server)))
	mustRun := func(script string) {
		t.Helper()
		if out, err := m.shell(script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
	}
	const publish = "reprosign publish www --suite " + evidencetest.Suite + " "
	const lift = "reprosign withdraw lift "
	wantNoAdvice := func(printed string) {
		t.Helper()
		if strings.Contains(printed, lift) {
			t.Fatalf("publish advises a needless lift:\n%s", printed)
		}
	}

	// The machine sees the withdrawal of the release, and misses the lift of one file.
	l.shell(failure.OK, "reprosign withdraw "+good.path+" --reason malware --as admin --key alice.pem")
	l.awaitSigner()
	l.shell(failure.OK, publish+"--remove "+good.path)
	mustRun(m.verifier(l.enable(l.server)...) + "\n" + m.update)
	l.shell(failure.OK, lift+good.path+" --reason harmless"+bothAdmins)
	l.replaceSecondAdmin("carol")
	wantNoAdvice(l.wantPublished(l.rebuilt("other", 1)))

	renew := l.quotedCommand(l.wantPublishedButRefused(m, good), lift)
	renew = strings.Replace(renew, "--key KEY", "--key alice.pem", 1)
	l.shell(failure.OK, renew+" --out lift.json", "malware", "harmless")
	l.shell(failure.OK, "reprosign countersign lift.json --key carol.pem", "malware", "harmless")
	l.awaitSigner()
	wantNoAdvice(l.shell(failure.OK, publish))
	mustRun(m.update + "\n" + m.upgrade)

	// After the next change of the admins, a renewal leaves a later withdrawal in force.
	l.replaceSecondAdmin("dave")
	l.shell(failure.OK, publish, lift)
	l.shell(failure.OK, "reprosign withdraw "+good.path+" --only-file --reason broken --as admin --key alice.pem")
	l.shell(failure.OK, strings.Replace(renew, "--reason renewed", "--reason again", 1)+" --key dave.pem")
	l.awaitSigner()
	l.shell(failure.OK, publish+"--remove "+good.path)
	l.shell(failure.Refused, publish+good.path, "withdr")
	l.shell(failure.Refused, publish+bad.path, "withdr")
}

// wantPublishedButRefused adds a package that a machine takes for withdrawn, and returns what publish printed.
func (l *repoFixture) wantPublishedButRefused(m userMachine, f *packageFile) string {
	l.t.Helper()
	printed := l.wantPublished(f)
	out, err := m.shell(m.update + "\n" + m.upgrade).CombinedOutput()
	if err == nil {
		l.t.Fatalf("the machine accepts a lift by former admins:\n%s", out)
	}
	harness.Expect(l.t, string(out), "malware")
	return printed
}
