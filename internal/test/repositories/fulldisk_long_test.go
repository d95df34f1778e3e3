//go:build long

package repositories_test

import (
	"crypto/rand"
	"os"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// large returns a rebuilt version of hello that takes more space than an index.
func (l *repoFixture) large(number int) *packageFile {
	noise := make([]byte, 512<<10)
	testkit.Must(rand.Read(noise))
	l.must(os.RemoveAll(l.in("tree")))
	l.Write(l.t, "tree/noise", string(noise))
	f := &packageFile{name: "hello", number: number}
	l.packTree(f)
	l.rebuild(f)
	return f
}

func TestLongPruningMakesRoomOnAFullDisk(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Mount)
	for _, format := range []policy.IndexFormat{policy.IndexApt, policy.IndexPacman} {
		t.Run(string(format), func(t *testing.T) {
			t.Parallel()
			l := newRollbackLife(t, format)
			l.must(syscall.Mount("none", l.in("www"), "tmpfs", 0, "size=4m,mode=755"))
			t.Cleanup(func() { l.must(syscall.Unmount(l.in("www"), syscall.MNT_DETACH)) })
			fill := func() { l.shell(1, "cat /dev/zero >>www/filler", "No space left") }
			first, second, third := l.large(1), l.large(2), l.rebuilt("hello", 3)
			l.wantPublished(first)
			l.wantPublished(second)

			fill()
			l.shell(failure.Failed, publishLine(third)+" --prune 7d", "no space left", "--prune 0")
			refused := l.shell(failure.Failed, publishLine(third), "no space left")
			l.wantInstalled(second)
			l.shell(failure.OK, l.quotedCommand(refused, "reprosign publish"), first.path+", which no index lists")
			l.wantInstalled(third)

			fourth, fifth := l.large(4), l.rebuilt("hello", 5)
			l.wantPublished(fourth)
			l.wantPublished(fifth)
			fill()
			l.shell(failure.OK, "reprosign publish www --prune 0", fourth.path+", which no index lists")

			fill()
			l.shell(failure.Failed, publishLine(l.large(6))+" --prune 0", "free some space on the disk of www")
			l.wantInstalled(fifth)
		})
	}
}

func TestLongPruningSparesTheUnlistedFilesThatARunNeeds(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexPacman)
	first, second := l.rebuilt("hello", 1), l.rebuilt("hello", 2)
	l.wantPublished(first)
	l.shell(failure.OK, "cp "+second.path+" www && cp -a www outdated")
	l.shell(failure.OK, "reprosign publish www www/"+second.path+" --prune 0")
	l.wantInstalled(second)

	l.shell(failure.Refused, "reprosign publish outdated --prune 0", "does not have the last signed index")
	l.shell(failure.OK, "ls outdated", first.path, second.path)
}
