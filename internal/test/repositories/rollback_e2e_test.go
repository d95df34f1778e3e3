//go:build e2e

package repositories_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const bothAdmins = " --key alice.pem --key bob.pem"

// newRollbackLife starts a repository that reprosign publish manages. Its index keeps exempted files.
func newRollbackLife(t *testing.T, format policy.IndexFormat, changes ...func(*policy.Policy)) *repoFixture {
	t.Helper()
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	keep := func(p *policy.Policy) { p.Suites[0].Indexes[0].KeepExempted = true }
	tool := repoTool{format: format, refused: failure.Refused, start: startPublish, command: publishCommand}
	l := newRepoFixture(t, tool, programs, slices.Insert(changes, 0, keep)...)
	l.random = rand.New(rand.NewPCG(1, 1))
	return l
}

func withOneAdmin(p *policy.Policy) {
	p.Admins.Threshold = 1
	p.Insecure = true
}

// shell runs a command line, and wants a status and some texts in its output.
func (l *repoFixture) shell(status int, line string, texts ...string) string {
	l.t.Helper()
	printed := l.Run(l.t, status, "sh", "-c", line)
	l.t.Logf("$ %s\n%s", line, printed)
	harness.Expect(l.t, printed, texts...)
	return printed
}

// quotedCommand returns the first command between backquotes that begins with these words.
func (l *repoFixture) quotedCommand(printed, words string) string {
	l.t.Helper()
	_, rest, found := strings.Cut(printed, "`"+words)
	if !found {
		l.t.Fatalf("no advice to run %s:\n%s", words, printed)
	}
	arguments, _, _ := strings.Cut(rest, "`")
	return words + arguments
}

// wantInstalled wants a real client to get exactly these files.
func (l *repoFixture) wantInstalled(files ...*packageFile) {
	l.t.Helper()
	l.listed = listing{}
	for _, f := range files {
		l.listed[f.name] = f
	}
	l.wantClientMatchesModel()
}

// releaseOf builds one version of the Debian source "tools", with these binary packages and a licence.
func (l *repoFixture) releaseOf(number int, names ...string) []*packageFile {
	var files []*packageFile
	var b harness.Built
	add := func(name, kind string, content []byte) {
		artifact, state, err := attest.HashArtifact(bytes.NewReader(content), name, kind)
		l.must(err)
		b.Artifacts = append(b.Artifacts, artifact)
		b.States = append(b.States, state)
	}
	add("LICENSE", packaging.File, []byte("the same in every version"))
	for _, name := range names {
		f := &packageFile{name: name, number: number, fields: "Source: tools\n"}
		l.pack(f)
		add(f.path, packaging.Deb, l.read(f.path))
		files = append(files, f)
	}
	request, _ := l.build(files[0])
	request.Source = "tools"
	sealed, err := request.Seal(l.Publisher)
	l.must(err)
	release := l.Submit(l.t, bus.SubmitRequest{Request: sealed})
	for _, key := range l.quorum() {
		l.Publish(l.t, key.Name(), l.Statement(l.t, release, key, b))
	}
	l.AwaitState(l.t, release, bus.StateSigned)
	return files
}

func TestE2EOneAdminRollsBackWithOneCommandThatCanBeRepeated(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexPacman, withOneAdmin)
	const rollback = "reprosign rollback hello --dir www --key alice.pem"
	first, second, bad := l.rebuilt("hello", 1), l.rebuilt("hello", 2), l.rebuilt("hello", 4)
	l.rebuilt("hello", 3) // It is never published.
	l.wantPublished(first)
	l.shell(failure.Failed, rollback, "found no earlier version of hello", "reprosign publish www --remove "+first.path)
	l.wantPublished(second)
	l.wantPublished(bad)
	l.shell(failure.Usage, "reprosign rollback hello --dir typo --key alice.pem", "typo has no repository")
	l.shell(failure.Usage, "reprosign rollback helo --dir www --key alice.pem", "does not list a package helo")
	l.shell(failure.Usage, "reprosign rollback hello=7 --dir www --key alice.pem", "there is no version 7")
	l.shell(failure.Denied, "reprosign rollback hello --dir www", "requires an admin's key")

	l.shell(failure.OK, rollback, "this takes hello from 1.4-1 to 1.2-1", "machines that have installed 1.4-1 do not downgrade")
	l.wantInstalled(second)
	if osfile.Exists(l.in("www/" + bad.path)) {
		t.Error("clients with an older index can still download the bad file")
	}

	repeated := l.shell(failure.OK, rollback, "nothing to roll back")
	l.wantInstalled(second)

	further := l.quotedCommand(repeated, "reprosign rollback")
	l.shell(failure.OK, further, "this takes hello from 1.2-1 to 1.1-1")
	l.shell(failure.OK, further, "nothing to roll back")
	l.wantInstalled(first)

	l.wantPublished(l.rebuilt("hello", 5))
	l.shell(failure.OK, rollback, "this takes hello from 1.5-1 to 1.1-1")
	l.wantInstalled(first)
}

func TestE2ETwoAdminsRollBackAllPackagesOfASource(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, func(p *policy.Policy) {
		p.Suites[0].Kinds = []string{packaging.Deb, packaging.File}
	})
	good := l.releaseOf(2, "libtool1", "tool", "unwanted")
	bad := l.releaseOf(3, "libtool2", "tool")
	l.shell(failure.OK, "reprosign publish www "+good[0].path+" "+good[1].path)
	l.shell(failure.OK, "reprosign publish www "+bad[0].path+" "+bad[1].path+" --remove "+good[0].path)

	// The publisher has deleted the old library, and in this test no rebuilder delivers files.
	l.must(os.Rename(l.in(good[0].path), l.in("backup")))
	lacking := l.shell(failure.Failed, "reprosign rollback tool --dir www --key alice.pem --timeout 5s",
		"returns: "+good[0].path, "leaves the index: "+bad[0].path, "found no copy of "+good[0].path)
	l.must(os.Rename(l.in("backup"), l.in(good[0].path)))
	begun := l.shell(failure.Timeout, l.quotedCommand(lacking, "reprosign rollback")+" --key alice.pem", "needs 1 more signature from admin-2",
		"libtool1 (amd64): nothing -> 1.2-1", "libtool2 (amd64): 1.3-1 -> nothing", "tool (amd64): 1.3-1 -> 1.2-1")
	l.wantInstalled(bad...)

	countersign := strings.Replace(l.quotedCommand(begun, "reprosign countersign"), "KEY", "bob.pem", 1)
	l.shell(failure.OK, countersign, "tool 1.2-1")
	l.shell(failure.OK, l.quotedCommand(begun, "reprosign rollback"))
	l.wantInstalled(good[0], good[1])

	// The rollback has not withdrawn the licence, which the next version contains too.
	next := l.releaseOf(4, "tool")
	l.wantPublished(next[0])
	l.shell(failure.OK, l.quotedCommand(begun, "reprosign rollback")+bothAdmins, "nothing to roll back")
}

// invalidRecord refuses as invalid every request for the record of an index.
type invalidRecord struct{ bus.API }

func (invalidRecord) IndexRecord(context.Context, bus.RecordRequest) (bus.RecordPage, *bus.Error) {
	return bus.RecordPage{}, bus.Errorf(bus.KindInvalid, "unknown member")
}

func TestE2EARollbackSignsNothingIfItCannotReadTheRecord(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexPacman, withOneAdmin)
	good, bad := l.rebuilt("hello", 1), l.rebuilt("hello", 2)
	l.wantPublished(good)
	l.wantPublished(bad)
	l.StopCoordinator()
	c, _, conn := l.NewCoordinator(t)
	testkit.Background(t, func(ctx context.Context) error { return conn.ServeAPI(ctx, invalidRecord{c.API()}) })

	l.shell(failure.Failed, "reprosign rollback hello --dir www --key alice.pem", "unknown member")
	if period, err := l.PublisherConn.Exemption(t.Context(), attest.SHA256(l.read(good.path))); period != nil || err != nil {
		t.Errorf("the old file has the exemption %v, %v; want none", period, err)
	}
}
