//go:build e2e

package repositories_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// refusingHook rejects a push that changes a file whose name matches the pattern in the file "refuse".
const refusingHook = `#!/bin/sh
read -r old new ref
[ -s refuse ] || exit 0
if git diff-tree -r --root --name-only "$new" | grep -q -f refuse; then
	echo "the host refuses this push" >&2
	exit 1
fi
`

// branchVendor publishes on a branch, whose address is in $REMOTE.
type branchVendor struct{ *mixedVendor }

func newBranchVendor(t *testing.T, versions ...string) branchVendor {
	t.Helper()
	return addBranch(newMixedVendor(t, attest.IndexAll), versions...)
}

// addBranch gives mixed an empty Git repository to publish to, and releases versions.
func addBranch(mixed *mixedVendor, versions ...string) branchVendor {
	t := mixed.t
	t.Helper()
	v := branchVendor{mixed}
	v.shell(failure.OK, "git init -q --bare host.git && git -C host.git config uploadpack.allowFilter true && mkdir -p host.git/hooks")
	testkit.Check(t, os.WriteFile(v.in("host.git/hooks/pre-receive"), []byte(refusingHook), 0o755))
	v.Environ = append(v.Environ, "REMOTE=git+file://"+v.in("host.git")+"#pages:packages")
	for _, version := range versions {
		v.release(version)
	}
	return v
}

// releaseTool gets a second product, tool10, signed. It has only debs, which are copied to
// the directory "tool".
func (v branchVendor) releaseTool() {
	v.t.Helper()
	dir := v.t.TempDir()
	r := harness.WriteCatalogue(v.t, dir, "1.0", 22)[1]
	v.AwaitState(v.t, v.RebuildPackages(v.t, r), bus.StateSigned)
	v.shell(failure.OK, "mkdir tool && cp "+strings.Join(r.Files, " ")+" tool")
}

// job returns the command with which a workflow publishes the packages of a directory.
func job(dir string) string { return `reprosign publish --remote "$REMOTE" --prune 7d ` + dir + "/*" }

// failJob runs command while the host refuses the files that match pattern.
func (v branchVendor) failJob(pattern, command string) {
	v.t.Helper()
	v.Write(v.t, "host.git/refuse", pattern+"\n")
	v.shell(failure.Failed, command, "the host refuses this push")
	v.Write(v.t, "host.git/refuse", "")
}

// download puts what clients get from the branch into the directory www.
func (v branchVendor) download() {
	v.t.Helper()
	v.shell(failure.OK, "rm -rf www && mkdir www && git -C host.git archive pages:packages | tar -x -C www")
}

// asThief runs command in the directory "private", a copy that the thief cannot upload.
func (v branchVendor) asThief(command string) {
	v.t.Helper()
	v.download()
	v.withoutUpload(command)
}

// wantServed checks which versions of hello both indexes on the branch list, and that all their files are intact.
func (v branchVendor) wantServed(versions string) {
	v.t.Helper()
	v.download()
	v.wantHello(versions)
	for _, index := range []string{"dists/stable/Release", "repodata/repomd.xml"} {
		testkit.Check(v.t, testkit.Must(signindex.Read(v.in("www/"+index))).Packages(func(e repoindex.Entry) error {
			digest, _, err := osfile.Digest(v.in("www/" + e.File))
			if digest != repodir.ServedSHA256(e) {
				v.t.Errorf("the host's %s is not the listed file", e.File)
			}
			return err
		}))
	}
}

// wantPackageFiles checks the base names of the host's files of hello, listed or not.
func (v branchVendor) wantPackageFiles(want ...string) {
	v.t.Helper()
	got := strings.Fields(v.Run(v.t, failure.OK, "sh", "-c", `git -C host.git ls-tree -r --name-only pages | grep -o 'hello[_-][0-9].*\.\(deb\|rpm\)$'`))
	slices.Sort(got)
	slices.Sort(want)
	if diff := cmp.Diff(want, got); diff != "" {
		v.t.Errorf("packages on the host (-want +got):\n%s", diff)
	}
}

// wantPublishRefused checks that command is refused and prints texts, and that nothing is
// signed or pushed. It returns the output.
func (v branchVendor) wantPublishRefused(command string, texts ...string) string {
	v.t.Helper()
	signatures := v.IndexDevice.Made.Load()
	before := v.Run(v.t, failure.OK, "git", "-C", "host.git", "for-each-ref")
	out := v.Run(v.t, failure.Refused, "sh", "-c", command)
	v.t.Logf("$ %s\n%s", command, out)
	harness.Expect(v.t, out, texts...)
	if n := v.IndexDevice.Made.Load() - signatures; n != 0 {
		v.t.Errorf("%d signatures were made, want 0", n)
	}
	if after := v.Run(v.t, failure.OK, "git", "-C", "host.git", "for-each-ref"); after != before {
		v.t.Errorf("the branch has moved from %s to %s", before, after)
	}
	return out
}
