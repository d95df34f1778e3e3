package repodir_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARepositoryWithoutAnIndexLeavesNoDirectoryBehind(t *testing.T) {
	t.Parallel()
	for _, format := range []policy.IndexFormat{policy.IndexApt, policy.IndexPacman, policy.IndexRPM} {
		for _, name := range []string{".", "new/www"} {
			top := t.TempDir()
			r := testkit.Must(repodir.Open(filepath.Join(top, name), format, "stable"))
			testkit.Check(t, r.Close())
			left, err := os.ReadDir(top)
			testkit.Check(t, err)
			if len(left) > 0 {
				t.Errorf("%s in %s has left %v", format, name, left)
			}
		}
	}
}

func TestClosingAnEmptyRepositoryKeepsTheLockOfItsNeighbour(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "www")
	first := testkit.Must(repodir.Open(dir, policy.IndexApt, "stable"))
	second := testkit.Must(repodir.Open(dir, policy.IndexApt, "testing"))
	defer second.Close()
	testkit.Check(t, first.Close())
	if _, err := repodir.Open(dir, policy.IndexApt, "testing"); !errors.Is(err, repodir.ErrInUse) {
		t.Errorf("opening the neighbour again: %v, want ErrInUse", err)
	}
}

func TestARepositoryWithAnIndexKeepsItsLockFile(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "www")
	change(t, dir, policy.IndexApt, newSigner(t), []string{deb(t, "hello", "1", "all")})
	if !osfile.Exists(filepath.Join(dir, "dists/.stable/lock")) {
		t.Error("the lock file is gone")
	}
}
