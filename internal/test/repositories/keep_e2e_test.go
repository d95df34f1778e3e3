//go:build e2e

package repositories_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// publishLine returns the command line that adds files to the repository www.
func publishLine(files ...*packageFile) string {
	line := "reprosign publish www"
	for _, f := range files {
		line += " " + f.path
	}
	return line
}

// wantVersions wants the index to list exactly these files, and a real client to choose the last of them.
func (l *repoFixture) wantVersions(files ...*packageFile) {
	l.t.Helper()
	var want []string
	for _, f := range files {
		want = append(want, f.String())
	}
	wantListed(l.t, l.in("www/dists/stable/Release"), want...)
	l.wantInstalled(files[len(files)-1])
}

func TestE2EAMachineWithTheCheckInstallsAKeptVersionAndGoesBackToIt(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	first, second, third := l.rebuilt("hello", 1), l.rebuilt("hello", 2), l.rebuilt("hello", 3)
	l.shell(failure.OK, publishLine(first))
	l.shell(failure.OK, publishLine(second))
	l.shell(failure.OK, publishLine(first)+" --keep 3") // The replaced version returns.
	l.shell(failure.OK, publishLine(third))
	l.wantVersions(first, second, third)

	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	m := hostApt.start(t, l.machineSetup(programs, []*packageFile{l.packed("hello", 0)}, l.source(l.server)))
	script := m.verifier(l.enable(l.server)...) + "\n" + m.update
	for _, f := range []*packageFile{second, third, first} {
		script += "\n" + m.install + " --allow-downgrades hello=" + f.version() + "\ngrep -x " + f.version() + " life/hello"
	}
	out, err := m.shell(script).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if n := strings.Count(string(out), "built by at least 2 operators"); n != 3 {
		t.Errorf("the check has verified %d installations, want 3:\n%s", n, out)
	}
}

func TestE2EOneAdminRollsBackToAVersionThatIsStillListed(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexReport })
	neverRebuilt := l.packed("hello", 1)
	l.shell(failure.OK, publishLine(neverRebuilt)+" --keep 3")
	l.nextPolicy(func(x *policy.Index) { x.Rule = attest.IndexNew })
	second, third, bad := l.rebuilt("hello", 2), l.rebuilt("hello", 3), l.rebuilt("hello", 4)
	l.shell(failure.OK, publishLine(second, third, bad))

	refused := l.shell(failure.Refused, "reprosign publish www --remove "+bad.path)
	rollback := l.quotedCommand(refused, "reprosign rollback") + " --key alice.pem"
	l.shell(failure.OK, rollback, "this takes hello from 1.4-1 to 1.3-1")
	l.wantVersions(second, third)
	l.shell(failure.OK, rollback, "nothing to roll back")
	l.shell(failure.OK, "reprosign rollback hello --dir www --key alice.pem", "nothing to roll back")

	fixed := l.rebuilt("hello", 5)
	l.shell(failure.OK, publishLine(fixed))
	l.wantVersions(second, third, fixed)
}

func TestE2EPacmanKeepsAnOldVersionOnlyUnderANameOfItsOwn(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexPacman)
	old, current := l.rebuilt("hello1", 1), l.rebuilt("hello", 2)
	l.shell(failure.Usage, publishLine(current)+" --keep 2", "pacman knows only one version", "a name of its own")
	l.shell(failure.OK, publishLine(old, current))
	l.wantInstalled(old, current)
}
