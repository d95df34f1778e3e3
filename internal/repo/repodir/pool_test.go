package repodir_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const pruneAge = 7 * 24 * time.Hour

// firstPrune is the time at which the tests first prune a repository.
var firstPrune = time.Unix(1_700_000_000, 0)

// prunedIndex is an index whose pool has a package that the index does not list.
type prunedIndex struct {
	format policy.IndexFormat
	name   string
	file   string
}

func prunedRPMIndex(t *testing.T) prunedIndex {
	t.Helper()
	p := rpmtest.Package{Name: "hello", Version: "1"}
	file := filepath.Join(t.TempDir(), p.FileName())
	write(t, file, string(rpmtest.Pack(p)))
	return prunedIndex{policy.IndexRPM, repodir.Repodata, file}
}

// create returns the directory of a new repository in which the wait for the package began at firstPrune.
func (x prunedIndex) create(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	r := testkit.Must(repodir.Open(dir, x.format, x.name))
	testkit.Check(t, r.Add(x.file), r.Publish(), r.Close())
	if deleted := x.prune(t, dir, firstPrune); len(deleted) > 0 {
		t.Fatalf("%v was deleted without a wait", deleted)
	}
	return dir
}

func (x prunedIndex) prune(t *testing.T, dir string, now time.Time) (deleted []string) {
	t.Helper()
	r := testkit.Must(repodir.Open(dir, x.format, x.name))
	deleted, _, err := r.Prune(nil, now, pruneAge)
	testkit.Check(t, errors.Join(err, r.Close()))
	return deleted
}

// uploadedCopy returns a copy of dir without hidden directories and modification times.
func uploadedCopy(t *testing.T, dir string) string {
	t.Helper()
	copied := t.TempDir()
	testkit.Check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case e.IsDir() && strings.HasPrefix(e.Name(), "."):
			return fs.SkipDir
		case e.Type().IsRegular():
			write(t, filepath.Join(copied, name), string(read(t, filepath.Join(dir, name))))
		}
		return nil
	}))
	return copied
}

func TestTheWaitOfAnUnlistedPackageSurvivesAnUpload(t *testing.T) {
	t.Parallel()
	for _, x := range []prunedIndex{
		{policy.IndexApt, "stable", deb(t, "hello", "1", "amd64")},
		{policy.IndexPacman, "stable", pacmanPackage(t, "plain")},
		prunedRPMIndex(t),
	} {
		downloaded := uploadedCopy(t, x.create(t))
		if deleted := x.prune(t, downloaded, firstPrune.Add(pruneAge)); len(deleted) != 1 {
			t.Errorf("%s: the next job deleted %v, want the unlisted package", x.format, deleted)
		}
	}
}

func TestTheRecordOfUnlistedRPMsMovesOutOfTheHiddenDirectory(t *testing.T) {
	t.Parallel()
	x := prunedRPMIndex(t)
	dir := x.create(t)
	old := filepath.Join(dir, ".rpm/repodata.unlisted.json")
	testkit.Check(t, os.MkdirAll(filepath.Join(dir, ".rpm"), 0o755))
	testkit.Check(t, os.Rename(filepath.Join(dir, ".repodata.unlisted.json"), old))

	x.prune(t, dir, firstPrune.Add(time.Hour))
	if osfile.Exists(old) {
		t.Error("the old record is still there, and would hide later changes")
	}
	if deleted := x.prune(t, uploadedCopy(t, dir), firstPrune.Add(pruneAge)); len(deleted) != 1 {
		t.Errorf("the next job deleted %v, want the package of the old record", deleted)
	}
}
