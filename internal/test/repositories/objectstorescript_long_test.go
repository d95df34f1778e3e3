//go:build long

package repositories_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// smallStore returns a workspace with the directory store, to which a made-up repository was uploaded
// from the directory first. The directory repo is a download. The script and reprosign are in PATH.
func smallStore(t *testing.T) *harness.Workspace {
	t.Helper()
	programs := filepath.Dir(harness.BuildCommand(t, t.TempDir()))
	path := testkit.Path("deploy/hooks") + ":" + programs + ":" + os.Getenv("PATH")
	w := &harness.Workspace{Dir: t.TempDir(), Environ: []string{"PATH=" + path, "RCLONE_CONFIG=/dev/null"}}
	for _, name := range []string{"first/dists/stable/InRelease", "first/dists/testing/InRelease", "first/pool/hello.deb", "other/core.db"} {
		w.Write(t, name, "1\n")
	}
	w.Run(t, 0, "sh", "-ec", "mkdir store empty; object-store upload first store; object-store download store repo")
	return w
}

func TestLongObjectStoreScriptRefusesToDamageTheStore(t *testing.T) {
	for _, c := range []struct{ name, prepare, command, refusal string }{
		{"a missing directory", "", "upload reop store", "there is no directory reop"},
		{"an empty directory", "", "upload empty store", "has no signed index"},
		{"an emptied download", "rm -r repo/*", "upload repo store", "has no signed index"},
		{"another repository", "", "upload other store", "was not downloaded from store"},
		{"a copy of another store", "object-store upload other empty", "upload other store", "was not downloaded from store"},
		{"a download without one suite", "rm -r repo/dists/testing", "upload repo store", "has lost dists/testing/InRelease"},
		{
			"an outdated download", "echo 2 >repo/dists/stable/InRelease; echo 3 >first/dists/stable/InRelease; object-store upload first store",
			"upload repo store", "another job has replaced dists/stable/InRelease",
		},
		{"a download over other files", "", "download store first", "first is not empty"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := smallStore(t)
			w.Run(t, 0, "sh", "-ec", c.prepare)
			before := filesBelow(t, filepath.Join(w.Dir, "store"))
			harness.Expect(t, w.Run(t, 1, "sh", "-c", "object-store "+c.command), c.refusal)
			if diff := cmp.Diff(before, filesBelow(t, filepath.Join(w.Dir, "store"))); diff != "" {
				t.Errorf("the store has changed (-before +after):\n%s", diff)
			}
			// The hints lead to a new download.
			w.Run(t, 0, "sh", "-ec", "object-store download store new; echo 4 >new/dists/stable/InRelease; object-store upload new store")
		})
	}
}

// watchingRclone runs rclone, and then adds a line to the file arrivals if new files for dnf
// have appeared in the store.
const watchingRclone = `#!/bin/sh -e
"$real_rclone" "$@"
cd "$top/store"
new=$(find Packages repodata -type f 2>/dev/null | grep -vxFf ../arrivals | xargs)
[ -z "$new" ] || echo "$new" >>../arrivals
`

func TestLongObjectStoreScriptSendsTheIndexForRPMLast(t *testing.T) {
	t.Parallel()
	w := smallStore(t)
	order := []string{
		"repodata/" + strings.Repeat("0", 64) + "-primary.xml.gz", "Packages/a/b/hello.rpm",
		"repodata/repomd.xml.evidence.json", "repodata/repomd.xml.asc", "repodata/repomd.xml",
	}
	for _, name := range order {
		w.Write(t, "repo/"+name, "1\n")
	}
	w.Write(t, "watching/rclone", watchingRclone)
	w.Run(t, 0, "sh", "-ec", `chmod +x watching/rclone
		touch arrivals
		real_rclone=$(command -v rclone) top=$PWD PATH=$PWD/watching:$PATH object-store upload repo store`)
	sent := strings.Split(strings.TrimSpace(w.Run(t, 0, "cat", "arrivals")), "\n")
	if diff := cmp.Diff(order, sent); diff != "" {
		t.Errorf("the order differs (-want +got):\n%s", diff)
	}
}

func TestLongObjectStoreScriptLeavesAnExactCopy(t *testing.T) {
	for name, prepare := range map[string]string{
		"a change of the same size and time": `echo 2 >repo/dists/stable/InRelease; touch -r store/dists/stable/InRelease repo/dists/stable/InRelease`,
		"a store that was emptied":           `rm -r store; mkdir store`,
		// A file in the place of a directory makes the upload fail after it has replaced the package.
		"a change that is undone after a failed upload": `echo 2 >repo/pool/hello.deb; mkdir repo/late; touch repo/late/file store/late
			if object-store upload repo store; then exit 1; fi
			grep 2 store/pool/hello.deb; rm store/late; echo 1 >repo/pool/hello.deb`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := smallStore(t)
			// rclone then compares only sizes, as it does with a store that has no checksums.
			w.Environ = append(w.Environ, "RCLONE_SIZE_ONLY=true")
			w.Run(t, 0, "sh", "-ec", prepare+"\nobject-store upload repo store")
			w.Run(t, 0, "diff", "--recursive", "--exclude=.reprosign-upload", "repo", "store")
		})
	}
}

func TestLongObjectStoreScriptLeavesTheAdminsPagesAlone(t *testing.T) {
	t.Parallel()
	smallStore(t).Run(t, 0, "sh", "-exc", `mkdir empty/install
echo old | tee empty/index.html empty/install/trust.json
object-store download empty job
echo new | tee empty/index.html empty/install/trust.json
cp -r first/* job
object-store upload job empty
grep new empty/index.html
grep new empty/install/trust.json`)
}

// withBranch begins a script in a [smallStore]. $remote is in a branch that does not exist yet, and
// push_site adds the files of the directory site to that branch.
const withBranch = `export HOME=$PWD
git init -q --bare -b pages origin
git init -q -b pages site
remote=git+file://$PWD/origin#pages:apt
push_site() {
	git -C site add .
	git -C site -c user.name=V -c user.email=v@example.org commit -q -m Site
	git -C site push -q ../origin pages
}
refused() {
	if object-store "$@" 2>said; then exit 1; fi
}
`

func TestLongObjectStoreScriptKeepsARepositoryInABranch(t *testing.T) {
	for name, script := range map[string]string{
		"a new branch gets plain files": `ln -s stable first/dists/link
			touch first/pool/a+b.deb
			object-store upload first "$remote"
			git clone -q origin served
			test -f served/.nojekyll
			test ! -L served/apt/dists/link
			diff -r --exclude=.reprosign-upload first served/apt`,
		"an upload without changes makes no commit": `object-store upload first "$remote"
			object-store upload first "$remote"
			test "$(git -C origin rev-list --count pages)" = 1`,
		"the vendor's site stays, and does not affect the packages": `echo example.org >site/CNAME
			echo '*.deb' >site/.gitignore
			echo '* text' >site/.gitattributes
			touch site/index.md
			push_site
			object-store download "${remote%:apt}" job
			echo new.example.org >site/CNAME
			push_site
			cp -r first/* job
			printf '1\r\n' >job/pool/hello.deb
			object-store upload job "${remote%:apt}"
			git -C origin diff --exit-code pages~ pages -- ':!dists' ':!pool'
			git -C origin show pages:pool/hello.deb | cmp - job/pool/hello.deb`,
		"a refused push can be repeated": `object-store upload first "$remote"
			rm first/pool/hello.deb
			ln -s /bin/false origin/hooks/pre-receive
			refused upload first "$remote"
			grep 'repeat the upload' said
			rm origin/hooks/pre-receive
			object-store upload first "$remote"
			test -z "$(git -C origin ls-tree pages apt/pool)"`,
		"an outdated download is refused": `object-store upload first "$remote"
			object-store download "$remote" job
			echo 2 >first/dists/stable/InRelease
			echo 3 >job/dists/stable/InRelease
			object-store upload first "$remote"
			refused upload job "$remote"
			grep 'another job has replaced' said`,
		"links are refused": `ln -s ../store site/apt
			push_site
			refused download "$remote" job
			grep 'symbolic links' said`,
		"wrong names are refused": `refused download "git+file://$PWD/missing#pages" job
			refused download "$remote/../.." job
			grep 'not a plain path' said
			refused download "git+file://$PWD/origin" job
			grep 'names no branch' said
			refused download "git+file://user:word@/origin#pages" job
			grep 'contains a password' said`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			smallStore(t).Run(t, 0, "sh", "-exc", withBranch+script)
		})
	}
}
