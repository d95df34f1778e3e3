//go:build long

package repositories_test

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// withEachFormat runs a test on a repository of reprosign publish for apt, and on one for pacman.
func withEachFormat(t *testing.T, test func(l *repoFixture, programs string)) {
	t.Helper()
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	for _, format := range []policy.IndexFormat{policy.IndexApt, policy.IndexPacman} {
		t.Run(string(format), func(t *testing.T) {
			t.Parallel()
			tool := repoTool{format: format, refused: failure.Refused, start: startPublish, command: publishCommand}
			l := newRepoFixture(t, tool, programs)
			l.random = rand.New(rand.NewPCG(1, 1))
			test(l, programs)
		})
	}
}

// onServer returns a rebuilt package that the server can deliver.
func (l *repoFixture) onServer(name string, number int) *packageFile {
	f := l.rebuilt(name, number)
	client, next := l.offer(f, l.Rebuilders[0].Name(), bus.Offer{})
	l.must(client.UploadArtifact(l.t.Context(), *next, bytes.NewReader(l.read(f.path))))
	return f
}

// goneFromServer returns a rebuilt package that no rebuilder has any more.
func (l *repoFixture) goneFromServer(name string, number int) *packageFile {
	f := l.rebuilt(name, number)
	for _, rebuilder := range l.quorum() {
		l.offer(f, rebuilder.Name(), bus.Offer{})
		l.offer(f, rebuilder.Name(), bus.Offer{Missing: f.path})
	}
	return f
}

func (l *repoFixture) poolPath(f *packageFile) string {
	if l.tool.format == policy.IndexApt {
		return "www/pool/stable/" + f.path
	}
	return "www/" + f.path
}

func TestLongEveryWayToLoseARepositoryLeadsToItsRestore(t *testing.T) {
	t.Parallel()
	withEachFormat(t, func(l *repoFixture, programs string) {
		t := l.t
		hello, world := l.onServer("hello", 1), l.onServer("world", 1)
		first := "reprosign publish www " + hello.path + " " + world.path
		list := "www/main.db"
		if l.tool.format == policy.IndexApt {
			first += " --field Origin=Example --field Label=Tools" // apt fails if these change
			list = "www/dists/stable/main/binary-amd64/Packages"
		}
		l.sh(first + "; cp -a www yesterday")
		hello = l.onServer("hello", 2)
		l.sh("reprosign publish www " + hello.path)
		l.wantOffered(hello, world)

		for _, c := range []struct{ fault, says string }{
			{"rm -r www", "there is no such directory, and a new repository would take 2 packages out of index main of suite stable: hello 1.2-1, world 1.1-1"},
			{"rm -r www; mkdir www", "it has no index at all, and a new repository would take 2 packages"},
		} {
			l.sh(c.fault)
			harness.Expect(t, l.refused("www"), c.says, "#restore-a-lost-repository")
			l.sh(l.advised(l.refused("www", "--restore"), "--yes"))
			l.wantOffered(hello, world)
		}

		l.sh("rm -r www; cp -a yesterday www")
		out := l.refused("www")
		harness.Expect(t, out, "this copy lacks hello 1.2-1\n")
		l.sh(l.advised(out, "--restore"))
		l.wantOffered(hello, world)

		l.sh("rm " + l.poolPath(hello) + "; printf x | dd conv=notrunc of=" + l.poolPath(world))
		harness.Expect(t, l.sh("reprosign publish www"), hello.path, "`reprosign publish www --restore`")
		harness.Expect(t, l.sh("reprosign publish www --restore"), "restored 2 package files")
		l.wantOffered(hello, world)

		// An index that is cut off can still be read, and lists nothing.
		out = l.sh(": >" + list + "; ! reprosign publish www")
		l.sh(l.advised(out, "--restore") + " --yes")
		l.wantOffered(hello, world)

		added := l.rebuilt("added", 1)
		l.sh("rm -r www")
		l.refused("www", added.path)
		if osfile.Exists(l.in("www")) {
			t.Error("the refused run has created the directory")
		}
		l.sh("reprosign publish www --restore --yes " + added.path)
		l.wantOffered(added, hello, world)
		if l.tool.format == policy.IndexPacman {
			l.sh("test -s " + l.poolPath(hello) + ".sig")
		}
		l.files = append(l.files, added, hello, world)
		l.installChecked(programs)
	})
}

func TestLongARestoreNamesWhatTheServerLacksAndLeavesOutWhatIsWithdrawn(t *testing.T) {
	t.Parallel()
	withEachFormat(t, func(l *repoFixture, _ string) {
		t := l.t
		l.nextPolicy(func(x *policy.Index) { x.Rule = attest.IndexReport })
		kept, bad := l.onServer("kept", 1), l.onServer("bad", 1)
		gone, unbuilt := l.goneFromServer("gone", 1), l.packed("unbuilt", 1)
		l.Run(t, 0, "reprosign", "publish", "www", kept.path, bad.path, gone.path, unbuilt.path)
		l.withdrawFile(bad)
		l.sh("mv www mirror")

		out := l.refused("www", "--restore", "--yes")
		harness.Expect(t, out, "bad 1.1-1 is not restored, because "+l.Admins[0].Name()+" has withdrawn it: malware",
			"gone 1.1-1 is missing: no rebuilder has", attest.SHA256(l.read(gone.path)).String(),
			"unbuilt 1.1-1 is missing: it was never rebuilt", attest.SHA256(l.read(unbuilt.path)).String())
		l.refused("www") // The unfinished restore does not count as a repository.
		l.sh(strings.Replace(l.advised(out, "COPY"), "COPY", "mirror", 1))
		l.wantOffered(kept, gone, unbuilt)
		if osfile.Exists(l.in(l.poolPath(bad))) {
			t.Error("the withdrawn file is back")
		}

		l.sh("rm -r www; mv " + unbuilt.path + " original")
		unbuilt.fields = map[policy.IndexFormat]string{policy.IndexApt: "Homepage: none\n", policy.IndexPacman: "url = none\n"}[l.tool.format]
		l.pack(unbuilt)
		harness.Expect(t, l.Run(t, failure.Failed, "reprosign", "publish", "www", "--restore", "--yes", unbuilt.path), "with other content")

		out = l.refused("www", "--restore", "--yes", gone.path)
		harness.Expect(t, l.sh(l.advised(out, "leave these packages out")), "unlisted: "+strings.TrimPrefix(l.poolPath(unbuilt), "www/"))
		l.wantOffered(kept, gone)
	})
}

func TestLongARestoreGoesOnIfTheLastSignedIndexIsReplacedDuringItsDownload(t *testing.T) {
	t.Parallel()
	p, store := newMisledPublishing(t)
	earlier := p.publish(t, nil, buildDeb(t, "hello", "1")).Request
	p.publish(t, nil, buildDeb(t, "world", "1"))
	// The coordinator deletes the files of an index when it has signed the next index.
	replace := func(data []byte, err error) ([]byte, error) {
		if store.last.Swap(nil) != nil {
			return nil, bus.Errorf(bus.KindNotFound, "no such file")
		}
		return data, err
	}
	store.pieces.Store(&replace)

	for _, place := range []publish.Change{{Dir: t.TempDir()}, {Remote: t.TempDir()}} {
		store.last.Store(&earlier)
		place.Add = []string{p.dir}
		place.Restore = true
		place.AcceptsLosses = true
		testkit.Check(t, publish.Run(t.Context(), p.client, place, func(*signindex.Result) error { return nil }))
		p.dir = place.Dir + place.Remote
		wantListed(t, p.releaseFile(), "hello 1", "world 1")
	}
}
