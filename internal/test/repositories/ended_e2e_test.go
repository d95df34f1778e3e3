//go:build e2e

package repositories_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newKeepingLife returns a repository of reprosign publish, with the rule all and keep_exempted.
func newKeepingLife(t *testing.T, programs string) *repoFixture {
	t.Helper()
	tool := repoTool{format: policy.IndexApt, refused: 3, start: startPublish, command: publishCommand}
	l := newRepoFixture(t, tool, programs, func(p *policy.Policy) { p.Suites[0].Indexes[0].KeepExempted = true })
	l.random = rand.New(rand.NewPCG(1, 1))
	return l
}

func (l *repoFixture) rebuilt(name string, number int) *packageFile {
	f := l.packed(name, number)
	l.rebuild(f)
	return f
}

// exemptBetween has the admins sign an exemption with these times.
func (l *repoFixture) exemptBetween(at, until attest.Time, f *packageFile) {
	l.submitAndAwait(bus.WithdrawRequest{Approval: evidencetest.Exempt(l.t, l.Admins, at, until, attest.SHA256(l.read(f.path)))})
}

// wantPublished adds a package, and returns what the command printed.
func (l *repoFixture) wantPublished(f *packageFile) string {
	l.t.Helper()
	printed := l.Run(l.t, 0, l.tool.command(l, edit{add: f})...)
	l.recordSigned(l.listed.after(edit{add: f}))
	return printed
}

func (l *repoFixture) wantNotPublished(f *packageFile, why string) {
	l.t.Helper()
	if printed := l.Run(l.t, l.tool.refused, l.tool.command(l, edit{add: f})...); !strings.Contains(printed, why) {
		l.t.Errorf("%v is refused, but not with %q:\n%s", f, why, printed)
	}
}

func TestE2EAnExemptFileAndARollbackOutlastTheirExemptions(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	l := newKeepingLife(t, programs)
	now := attest.At(time.Now())
	kernel, old := l.packed("kernel", 1), l.rebuilt("hello", 1)
	l.wantPublished(old)
	l.wantPublished(l.rebuilt("hello", 3))
	for _, f := range []*packageFile{kernel, old} {
		l.exemptBetween(now-100, now.Add(time.Hour), f)
		l.wantPublished(f)
	}
	l.exemptBetween(now-50, now-40, kernel)
	l.exemptBetween(now-50, now-40, old)

	printed := l.wantPublished(l.rebuilt("fix", 1))
	if !strings.Contains(printed, "its exemption has ended") {
		t.Errorf("the kept file is not reported:\n%s", printed)
	}
	l.wantNotPublished(l.packed("kernel", 2), "no decision")
	l.wantPublished(l.rebuilt("hello", 2))
	kernel.exempt = true // The machine with the check must install it too.
	l.installChecked(programs)
}

func TestE2EALowerVersionIsPublishedOnceAnAdminHasWithdrawnTheListedOne(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	l := newKeepingLife(t, programs)
	lower, higher := l.rebuilt("hello", 1), l.rebuilt("hello", 2)
	l.wantPublished(higher)

	w := attest.Withdrawal{Role: attest.RolePublisher, By: l.Publisher.Name(), Release: higher.release, Reason: "broken", At: attest.At(time.Now())}
	l.submitAndAwait(bus.WithdrawRequest{Withdrawal: testkit.Must(w.Seal(l.Publisher))})
	l.wantNotPublished(lower, "only an admin's withdrawal of 1.2-1")

	w = attest.Withdrawal{Role: attest.RoleAdmin, By: l.Admins[0].Name(), File: attest.SHA256(l.read(higher.path)), Reason: "broken", At: w.At}
	l.submitAndAwait(bus.WithdrawRequest{Withdrawal: testkit.Must(w.Seal(l.Admins[0]))})
	l.wantPublished(lower)
	l.wantClientMatchesModel()
}
