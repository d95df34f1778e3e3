//go:build long

package repositories_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// wantWrongPlace checks that the first hint in out begins with cause, and that no hint names a flag that would
// start a second repository.
func wantWrongPlace(t *testing.T, out, cause string) {
	t.Helper()
	_, hints, _ := strings.Cut(out, "\nhint: ")
	if !strings.HasPrefix(hints, cause) {
		t.Errorf("the first hint does not begin with %q:\n%s", cause, out)
	}
	for _, flag := range []string{"--supersede", "--restore"} {
		if strings.Contains(hints, flag) {
			t.Errorf("a hint names %s:\n%s", flag, out)
		}
	}
}

func TestLongADirectoryWithoutTheRepositoryIsNamedAsTheCause(t *testing.T) {
	withEachFormat(t, func(l *repoFixture, programs string) {
		t := l.t
		stranger := newRepoFixture(t, l.tool, programs) // another installation with the same names of suite and index
		stranger.random = l.random
		stranger.sh("reprosign publish older " + stranger.rebuilt("other", 1).path)
		hello, world := l.rebuilt("hello", 1), l.rebuilt("world", 1)
		l.sh("reprosign publish www " + hello.path)
		stranger.sh("reprosign publish newer " + stranger.rebuilt("other", 2).path)
		l.sh("mkdir empty; cp -a " + stranger.in("older") + " " + stranger.in("newer") + " .")

		for _, dir := range []string{"missing", "empty", "older", "newer"} {
			wantWrongPlace(t, l.refused(dir, world.path), wrongDirectory)
		}
		for _, dir := range []string{"older", "newer"} {
			wantWrongPlace(t, l.refused(dir, "--restore"), wrongDirectory)
			l.sh("cp -rL " + dir + " bucket-" + dir) // A bucket has no symlinks.
			out := l.refused("--remote", "bucket-"+dir, world.path)
			harness.Expect(t, out, "it has another repository")
			wantWrongPlace(t, out, wrongRemote)
		}

		l.sh("reprosign publish www " + world.path)
		l.wantOffered(hello, world)
	})
}

func TestLongARemoteWithoutTheRepositoryIsNamedAsTheCause(t *testing.T) {
	t.Parallel()
	v := newBranchVendor(t, "1.0", "1.1")
	v.releaseTool()
	v.shell(failure.OK, job("1.0")+" && "+job("1.1"))
	const elsewhere = `REMOTE="$REMOTE-of-tool"; `

	wantWrongPlace(t, v.wantPublishRefused(elsewhere+job("tool")), wrongRemote)
	wantWrongPlace(t, v.wantPublishRefused(elsewhere+`reprosign publish --remote "$REMOTE" 1.1/*.rpm`), wrongRemote)
	wantWrongPlace(t, v.wantPublishRefused("reprosign publish typo 1.0/*.rpm"), wrongDirectory)
	wantWrongPlace(t, v.output(failure.Usage, elsewhere+`reprosign publish --remote "$REMOTE"`), wrongRemote)
	wantWrongPlace(t, v.output(failure.Usage, elsewhere+`reprosign rollback hello --remote "$REMOTE"`+bothAdmins), wrongRemote)

	v.shell(failure.OK, job("tool"))
	v.wantServed("1.0 1.1")
}

func TestLongARepositoryOfAnotherInstallationIsNeitherContinuedNorRolledBack(t *testing.T) {
	t.Parallel()
	stranger := newBranchVendor(t)
	stranger.releaseTool()
	stranger.shell(failure.OK, "reprosign publish www tool/*.deb")
	v := newBranchVendor(t, "1.0", "1.1")
	v.shell(failure.OK, job("1.0")+" && "+job("1.1"))
	v.shell(failure.OK, "cp -a "+stranger.in("www")+" other && cp -rL other bucket")
	// Another tool writes neither evidence nor lists by hash.
	v.shell(failure.OK, "mkdir -p plain/dists && cp -rL other/dists/stable plain/dists && cd plain/dists/stable && rm -r InRelease* main/*/by-hash && sed -i /By-Hash/d Release")

	wantWrongPlace(t, v.wantPublishRefused("reprosign rollback hello --index apt --dir other"+bothAdmins, "it has another repository"), wrongDirectory)
	wantWrongPlace(t, v.wantPublishRefused("reprosign rollback hello --index apt --remote bucket"+bothAdmins, "it has another repository"), wrongRemote)
	wantWrongPlace(t, v.wantPublishRefused("reprosign publish plain 1.1/*.deb", "it has another repository"), wrongDirectory)
	v.wantWithdrawn()
}
