//go:build e2e

package repositories_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func withoutRebuilds(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexReport }

// packMisspelled returns a package whose dependency has rpm's spelling, and the advice about it.
func (l *repoFixture) packMisspelled(name string) (f *packageFile, advice string) {
	f = &packageFile{name: name, fields: "Depends: good >= 1.0\n"}
	advice = `in the field Depends; write "good (>= 1.0)"`
	if l.tool.format == policy.IndexPacman {
		f.fields = "depend = good >= 1.0\n"
		advice = `in the field depend; write "good>=1.0"`
	}
	l.pack(f)
	return f, advice
}

// signUnchecked has an index with some files signed over the bus, as a publisher without the check does.
func (l *repoFixture) signUnchecked(age time.Duration, files ...*packageFile) {
	var x harness.Index
	if l.tool.format == policy.IndexApt {
		x = l.writeRelease(time.Now().Add(-age), files)
	} else {
		for _, f := range files {
			l.Run(l.t, 0, "repo-add", "unchecked.db.tar", f.path)
		}
		x.Release = string(l.read("unchecked.db.tar"))
	}
	submission := l.Submission(l.t, x)
	l.Upload(l.t, x.Release)
	if x.List == "" {
		submission.Files = submission.Files[:1]
	} else {
		l.Upload(l.t, x.List)
	}
	l.AwaitIndex(l.t, l.SubmitIndex(l.t, submission).Request, bus.IndexSigned)
}

// writeRelease returns an index that publish can restore.
func (l *repoFixture) writeRelease(date time.Time, files []*packageFile) harness.Index {
	var list strings.Builder
	for _, f := range files {
		content := l.read(f.path)
		list.WriteString(l.Run(l.t, 0, "dpkg-deb", "--info", f.path, "control"))
		fmt.Fprintf(&list, "Filename: pool/stable/%s\nSize: %d\nSHA256: %v\n\n", f.path, len(content), attest.SHA256(content))
	}
	release := fmt.Sprintf("Suite: stable\nCodename: stable\nDate: %s\nAcquire-By-Hash: yes\nArchitectures: all amd64\nComponents: main\n"+
		"SHA256:\n %v %d main/binary-amd64/Packages\n", date.UTC().Format(time.RFC1123), attest.SHA256([]byte(list.String())), list.Len())
	return harness.Index{Release: release, List: list.String()}
}

// followRemovalAdvice runs the command with which a warning says that the tool takes an entry out.
func (l *repoFixture) followRemovalAdvice(warning string) {
	switch l.tool.name {
	case "reprepro":
		l.shell(0, l.quotedCommand(warning, "reprepro"))
	case "aptly":
		l.shell(0, strings.Replace(l.quotedCommand(warning, "aptly"), "REPOSITORY", "ours", 1))
		l.Run(l.t, 0, l.tool.command(l, edit{})...)
	case "repo-add":
		l.shell(0, "./sign "+l.quotedCommand(warning, "repo-remove"))
	default:
		l.shell(0, l.quotedCommand(warning, "reprosign publish"))
	}
}

func TestE2EAnEntryThatClientsRefuseCanLeaveButNotEnter(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildCommand(t, programs)
	for _, tool := range repoTools {
		t.Run(tool.name, func(t *testing.T) {
			t.Parallel()
			l := newRepoFixture(t, tool, programs, withoutRebuilds)
			l.random = rand.New(rand.NewPCG(1, 1))
			old, advice := l.packMisspelled("old")
			l.signUnchecked(time.Minute, old)
			if strings.HasPrefix(tool.name, "publish") {
				l.shell(0, "./sign www --restore --yes .", advice)
			} else {
				l.Run(t, 0, tool.command(l, edit{add: old})...)
			}
			good := l.packed("good", 1)
			warning := l.Run(t, 0, tool.command(l, edit{add: good})...)
			harness.Expect(t, warning, `warning: clients cannot use the package "old"`, advice)

			bad, _ := l.packMisspelled("bad")
			l.wantNotPublished(bad, advice)
			tool.undo(l, edit{add: bad})

			l.followRemovalAdvice(warning)
			l.wantInstalled(good)
		})
	}
}

func TestE2EAListedVersionThatDpkgRefusesLeavesAlthoughItSortsHighest(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, withOneAdmin, withoutRebuilds)
	pack := func(version string) *packageFile {
		f := &packageFile{name: "app", label: version}
		l.pack(f)
		return f
	}
	first, bad, last := pack("1.5.4"), pack("v1.5.5"), pack("1.7.0")
	l.signUnchecked(2*time.Minute, first)
	l.signUnchecked(time.Minute, first, bad)
	l.shell(0, "./sign www --restore --yes . --keep 5")
	warning := l.shell(0, "./sign www "+bad.path+" "+last.path, `write "1.5.5"`)
	l.shell(0, l.quotedCommand(warning, "reprosign rollback")+" --key alice.pem")
	l.wantInstalled(last)
}
