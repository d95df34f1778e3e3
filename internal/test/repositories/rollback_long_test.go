//go:build long

package repositories_test

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongARollbackGoesOnAfterTheBadVersionWasRemovedAndAnAdminSignedOffline(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	good := l.rebuilt("hello", 2)
	l.wantPublished(good)
	l.wantPublished(l.rebuilt("hello", 3))

	begun := l.shell(failure.Timeout, "reprosign rollback hello --dir www --key alice.pem")
	l.shell(failure.OK, l.quotedCommand(begun, "reprosign publish"))
	l.shell(failure.OK, `env -i PATH="$PATH" reprosign countersign rollback-hello.json --key bob.pem`, "rollback of hello from 1.3-1 to 1.2-1")

	l.shell(failure.OK, l.quotedCommand(begun, "reprosign rollback")+" --key alice.pem")
	l.wantInstalled(good)
}

func TestLongARollbackByTheNameOfANewBinaryPackageGoesOnAfterItsRemoval(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, func(p *policy.Policy) {
		p.Suites[0].Kinds = []string{packaging.Deb, packaging.File}
	})
	good := l.releaseOf(2, "tool")
	bad := l.releaseOf(3, "newtool", "tool")
	l.wantPublished(good[0])
	l.shell(failure.OK, "reprosign publish www "+bad[0].path+" "+bad[1].path)

	begun := l.shell(failure.Timeout, "reprosign rollback newtool --dir www --key alice.pem")
	l.shell(failure.OK, l.quotedCommand(begun, "reprosign publish"))
	l.shell(failure.OK, strings.Replace(l.quotedCommand(begun, "reprosign countersign"), "KEY", "bob.pem", 1))

	l.shell(failure.OK, l.quotedCommand(begun, "reprosign rollback"))
	l.wantInstalled(good[0])
}

func TestLongAFileThatWasNeverRebuiltReturnsOnlyIfTheAdminsExemptIt(t *testing.T) {
	t.Parallel()
	for _, rule := range []attest.IndexRule{attest.IndexNew, attest.IndexAll} {
		t.Run(string(rule), func(t *testing.T) {
			t.Parallel()
			l := newRollbackLife(t, policy.IndexApt, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexReport })
			good := l.packed("hello", 2)
			l.wantPublished(good)
			l.wantPublished(l.packed("hello", 3))
			l.nextPolicy(func(x *policy.Index) { x.Rule = rule })

			refused := l.shell(failure.Refused, "reprosign rollback hello --dir www"+bothAdmins, "nobody has rebuilt "+good.path)
			l.shell(failure.OK, l.quotedCommand(refused, "reprosign index exempt"))
			l.shell(failure.OK, l.quotedCommand(refused, "reprosign rollback")+bothAdmins)
			l.shell(failure.OK, "reprosign rollback hello --dir www"+bothAdmins, "nothing to roll back")
			l.wantInstalled(good)

			l.endExemption(good)
			l.wantPublished(l.rebuilt("other", 1))
			l.wantPublished(l.rebuilt("hello", 4))
		})
	}
}

// endExemption has the admins shorten the exemption of a file, and waits for its end.
func (l *repoFixture) endExemption(f *packageFile) {
	period, err := l.PublisherConn.Exemption(l.t.Context(), attest.SHA256(l.read(f.path)))
	l.must(err)
	at := max(attest.At(time.Now()), period.At.Add(time.Second))
	until := at.Add(time.Second)
	l.exemptBetween(at, until, f)
	testkit.Eventually(l.t, "the end of the exemption", func() bool { return attest.At(time.Now()) > until })
}

func TestLongWithoutKeepExemptedARollbackKeepsAFileThatHasReturnedByAnExemption(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, func(p *policy.Policy) { p.Suites[0].Indexes[0].KeepExempted = false })
	good, other := l.rebuilt("hello", 2), l.rebuilt("other", 1)
	l.wantPublished(good)
	l.wantPublished(l.rebuilt("hello", 3))
	l.exemptFor(good, time.Hour)
	l.wantPublished(good)

	l.endExemption(good)
	blocked := l.shell(failure.Refused, "reprosign publish www "+other.path)
	l.shell(failure.OK, l.quotedCommand(blocked, "reprosign rollback")+bothAdmins)
	l.wantPublished(other)
	l.wantInstalled(good, other)
}

func TestLongTwoWithdrawnPackagesGoBackInOneIndex(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	good := []*packageFile{l.rebuilt("alpha", 1), l.rebuilt("beta", 1)}
	bad := []*packageFile{l.rebuilt("alpha", 2), l.rebuilt("beta", 2)}
	l.shell(failure.OK, "reprosign publish www "+good[0].path+" "+good[1].path)
	l.shell(failure.OK, "reprosign publish www "+bad[0].path+" "+bad[1].path)
	l.shell(failure.OK, "reprosign withdraw "+bad[0].path+" --reason bad --as publisher", "`reprosign rollback alpha=1.2-1 --suite stable`")
	l.withdrawFile(bad[1])
	l.shell(failure.Refused, "reprosign index check www/dists/stable/Release", "`reprosign rollback alpha=1.2-1 beta=1.2-1 --suite stable")

	refused := l.shell(failure.Refused, "reprosign rollback alpha --dir www"+bothAdmins)
	l.shell(failure.OK, l.quotedCommand(refused, "reprosign rollback")+bothAdmins)
	l.wantInstalled(good...)
}

func TestLongTheOtherAdminsAreAskedOnlyAboutPackagesThatStillGoBack(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	good := []*packageFile{l.rebuilt("alpha", 1), l.rebuilt("beta", 1)}
	l.shell(failure.OK, "reprosign publish www "+good[0].path+" "+good[1].path)
	l.shell(failure.OK, "reprosign publish www "+l.rebuilt("alpha", 2).path+" "+l.rebuilt("beta", 2).path)
	l.shell(failure.OK, "reprosign rollback alpha --dir www"+bothAdmins)

	begun := l.shell(failure.Timeout, "reprosign rollback alpha beta --key alice.pem", "send them rollback-beta.json")
	l.shell(failure.OK, "reprosign countersign rollback-beta.json --key bob.pem", "rollback of beta from 1.2-1 to 1.1-1")

	_, finish, _ := strings.Cut(begun, "when they have signed")
	l.shell(failure.OK, l.quotedCommand(finish, "reprosign rollback"))
	l.wantInstalled(good...)
}

func TestLongARollbackThatIsKilledWhileItsIndexIsSignedFinishesInTheNextRun(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	good := l.rebuilt("hello", 2)
	l.wantPublished(l.rebuilt("hello", 1))
	l.wantPublished(good)
	l.wantPublished(l.rebuilt("hello", 3))
	const rollback = "reprosign rollback hello --dir www" + bothAdmins
	l.tool.command = func(*repoFixture, edit) []string { return strings.Fields(rollback) }

	l.runInterrupted(edit{}, syscall.SIGKILL)
	l.shell(failure.OK, rollback)
	l.wantInstalled(good)
}

func TestLongARollbackSaysWhatAnotherToolMustPublish(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	l.must(os.Remove(l.in("sign")))
	l.tool.command = aptlyCommand
	startAptly(l)
	good, bad := l.rebuilt("hello", 2), l.rebuilt("hello", 3)
	l.wantPublished(good)
	l.wantPublished(bad)

	l.shell(failure.Usage, "reprosign rollback hello --dir www"+bothAdmins, "leave out --dir")
	l.shell(failure.OK, "reprosign rollback hello"+bothAdmins, "with another tool, remove "+bad.path, "with another tool, add "+good.path)
	l.awaitSigner()
	l.wantPublished(good)
	l.wantInstalled(good)
}
