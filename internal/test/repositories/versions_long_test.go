//go:build long

package repositories_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongAfterAFileThatWasNeverRebuiltIsRemovedOneExemptionLetsThePackageReturn(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	tool := repoTool{format: policy.IndexPacman, refused: 3, start: startPublish, command: publishCommand}
	l := newRepoFixture(t, tool, programs, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexReport })
	l.random = rand.New(rand.NewPCG(1, 1))
	unknown := l.packed("hello", 1)
	l.wantPublished(unknown)
	l.wantPublished(l.rebuilt("other", 1))
	l.rule = attest.IndexNew
	l.nextPolicy(func(x *policy.Index) { x.Rule = l.rule })
	l.applyEdit(edit{remove: []*packageFile{unknown}})

	next := l.rebuilt("hello", 2)
	l.wantNotPublished(next, "ask the admins to exempt this file once")
	l.exemptFor(next, time.Hour)
	l.wantPublished(next)
	l.wantPublished(l.rebuilt("hello", 3))
	l.wantClientMatchesModel()
}

func TestLongAptChoosesTheNewerVersionIfAReplacedVersionReturnsBesideIt(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	tool := repoTool{format: policy.IndexApt, refused: 3, start: startAptly, command: aptlyCommand}
	l := newRepoFixture(t, tool, programs)
	old := l.rebuilt("hello", 1)
	l.wantPublished(old)
	l.wantPublished(l.rebuilt("hello", 2))

	l.aptly("add", []string{old.path})
	l.Run(t, 0, aptlyCommand(l, edit{})...)
	if list := string(l.read("www/dists/stable/main/binary-amd64/Packages")); !strings.Contains(list, old.path) {
		t.Fatalf("the old version is not listed:\n%s", list)
	}
	l.wantClientMatchesModel()
}
