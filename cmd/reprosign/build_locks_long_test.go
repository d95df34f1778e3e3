//go:build long

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/lockfile/lockfiletest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongBuildUsesAnUncommittedLockFileAndTheMirrorOfPip(t *testing.T) {
	t.Parallel()
	registry := lockfiletest.New(t)
	r := projectWith(t, "ls $PIP_FIND_LINKS/a-1.0-py3-none-any.whl; touch out.txt\nlocks: [new/r.txt]")
	r.Tag("v1.0")
	build := func(mirror string) localBuild {
		var said bytes.Buffer
		status := run(t.Context(), []string{"build", "--no-environment", "--cache", t.TempDir(), r.Dir}, nil, &said, &said, []string{"PIP_INDEX_URL=" + mirror})
		return localBuild{status: status, said: said.String()}
	}
	dir := filepath.Join(r.Dir, "new")
	testkit.Check(t, os.CopyFS(dir, lockfiletest.Tree(lockfiletest.Files{"r.txt": "a==1.0 --hash=sha256:" + registry.Wheel("a", "any")})))
	build(registry.Mirrors.Python).expect(t, failure.OK, "new/r.txt is not committed", "commit and tag first")
	build("no URL").expect(t, failure.Failed, "PIP_INDEX_URL")

	outside := filepath.Join(t.TempDir(), "new")
	testkit.Check(t, os.Rename(dir, outside), os.Symlink(outside, dir))
	build(registry.Mirrors.Python).expect(t, failure.Usage, "a link that leaves the checkout")
}
