//go:build long

package repositories_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

func TestLongKeptVersionsSurviveACopyARestoreAndANewDirectory(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	var v [6]*packageFile
	for i := range v {
		v[i] = l.rebuilt("hello", i)
	}
	l.shell(failure.OK, publishLine(v[0], v[1], v[2])+" --keep 2", "does not list "+v[0].path)
	downloaded := copyOf(t, l.in("www"), servedOnly)
	l.must(os.RemoveAll(l.in("www")))
	l.must(os.Rename(downloaded, l.in("www")))
	l.shell(failure.OK, publishLine(v[3]), "unlisted: pool/stable/"+v[1].path)
	l.wantVersions(v[2], v[3])

	l.must(os.RemoveAll(l.in("www")))
	l.shell(failure.Refused, publishLine(v[4]), "take 1 package out", v[3].String())
	l.shell(failure.OK, publishLine(v[3], v[4]))
	l.wantVersions(v[3], v[4])

	l.must(os.Rename(l.in("www"), l.in("mirror")))
	l.shell(failure.OK, publishLine(v[5])+" mirror --restore --yes", "hello: 1.4-1 -> 1.5-1 (")
	l.wantVersions(v[4], v[5])
}

func TestLongARollbackPassesOverVersionsThatAreListedOrWereRemoved(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	var v [7]*packageFile
	for i := range v {
		v[i] = l.rebuilt("hello", i)
	}
	l.shell(failure.OK, publishLine(v[:]...)+" --keep all")
	l.shell(failure.OK, "reprosign publish www --remove "+v[5].path)
	l.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins, "from 1.6-1 to 1.4-1")
	l.wantVersions(v[:5]...)

	toFirst := "reprosign rollback " + v[1].path + " --dir www" + bothAdmins
	l.shell(failure.OK, toFirst, "from 1.4-1 to 1.1-1", "leaves the index: "+v[2].path)
	l.wantVersions(v[:2]...)
	l.shell(failure.OK, toFirst, "nothing to roll back")
}

func TestLongARepeatedRollbackOfFilesThatWereNeverRebuiltGoesBackOnlyOnce(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexReport })
	first, second, third := l.packed("hello", 1), l.packed("hello", 2), l.packed("hello", 3)
	l.shell(failure.OK, publishLine(first, second, third)+" --keep all")
	const rollback = "reprosign rollback hello --dir www --key alice.pem"
	l.shell(failure.OK, rollback, "from 1.3-1 to 1.2-1")

	repeated := l.shell(failure.OK, rollback, "nothing to roll back")
	l.shell(failure.OK, "reprosign rollback hello=1.3-1 --dir www --key alice.pem", "nothing to roll back")
	l.wantVersions(first, second)

	further := l.quotedCommand(repeated, "reprosign rollback") + " --key alice.pem"
	l.shell(failure.OK, further, "from 1.2-1 to 1.1-1")
	l.shell(failure.OK, further, "nothing to roll back")
	l.wantVersions(first)
}

func TestLongTheAdviceAboutWithdrawnOlderVersionsTakesOnlyThemOut(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	var v [6]*packageFile
	for i := range v {
		v[i] = l.rebuilt("hello", i)
	}
	l.shell(failure.OK, publishLine(v[:]...)+" --keep all")
	followAdvice := func() {
		refused := l.shell(failure.Refused, "reprosign publish www")
		l.shell(failure.OK, l.quotedCommand(refused, "reprosign rollback")+" --key alice.pem")
	}
	l.withdrawFile(v[1])
	followAdvice()
	l.wantVersions(v[0], v[2], v[3], v[4], v[5])

	l.withdrawFile(v[2])
	l.withdrawFile(v[5])
	followAdvice()
	l.wantVersions(v[0], v[3], v[4])

	l.shell(failure.OK, "reprosign rollback hello=1.3-1 --dir www --key alice.pem", "leaves the index: "+v[3].path, "1.4-1, as before")
	l.wantVersions(v[0], v[4])
}

func TestLongARollbackInAnOutdatedCopyIsFinishedInTheCurrentDirectory(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	good := l.rebuilt("hello", 1)
	l.shell(failure.OK, publishLine(good)+" --keep all && cp -a www outdated")
	l.shell(failure.OK, publishLine(l.rebuilt("hello", 2)))
	refused := l.shell(failure.Refused, "reprosign rollback hello --dir outdated --key alice.pem", "get the current repository")
	l.shell(failure.OK, strings.Replace(l.quotedCommand(refused, "reprosign rollback"), "outdated", "www", 1))
	l.wantVersions(good)
}

func TestLongWhoeverAddsAnOlderVersionIsNotToldToWithdrawTheNewest(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexReport })
	first, second, third := l.packed("hello", 1), l.packed("hello", 2), l.packed("hello", 3)
	l.shell(failure.OK, publishLine(first, second)+" --keep 2")
	l.shell(failure.OK, publishLine(third))
	l.shell(failure.Usage, publishLine(first), "does not list "+first.path, "--keep all")

	refused := l.shell(failure.Refused, publishLine(first)+" --keep all", "exempt this file")
	if strings.Contains(refused, "rollback") {
		t.Errorf("the advice would withdraw version 3:\n%s", refused)
	}
	l.exemptFor(first, time.Hour)
	l.shell(failure.OK, publishLine(first)+" --keep all")
	l.wantVersions(first, second, third)
}
