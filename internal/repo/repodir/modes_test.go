package repodir_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARepairOpensReplacedAndPendingFilesButNoSecret(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := newSigner(t)
	change(t, dir, policy.IndexApt, s, []string{deb(t, "a", "1", "amd64")})
	change(t, dir, policy.IndexApt, s, []string{deb(t, "a", "2", "amd64")})
	name := repodir.Find(dir, policy.IndexApt)[0].Name
	r := testkit.Must(repodir.Open(dir, policy.IndexApt, name))
	testkit.Check(t, r.Add(deb(t, "b", "1", "amd64")))
	s.sign(t, testkit.Must(r.Write(r.NextDate(time.Time{}), 0)))
	testkit.Check(t, r.Keep(nil), r.Close())
	for _, place := range []string{".", "dists/" + name, "pool/" + name} {
		testkit.Check(t, os.WriteFile(filepath.Join(dir, place, "secret"), nil, 0o600))
	}
	testkit.Must(run(t, dir, "chmod", "-R", "go=", "dists", "pool"))

	r = testkit.Must(repodir.Open(dir, policy.IndexApt, name))
	r.RepairModes(t.Errorf)
	testkit.Check(t, r.Publish(), r.Close())
	testkit.Check(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && path != dir && webfile.IsReadable(info) == (info.Name() == "secret") {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		return err
	}))
}

func TestTheModesOfListedAndReplacedRPMsAreRepaired(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	publish := func(files ...string) {
		r := testkit.Must(repodir.Open(dir, policy.IndexRPM, repodir.Repodata))
		for _, file := range files {
			testkit.Check(t, r.Add(file))
		}
		testkit.Must(r.Write(time.Now(), 0))
		r.RepairModes(t.Errorf)
		testkit.Check(t, r.Publish(), r.Close())
	}
	publish(builtRPM{version: "1"}.write(t))
	publish(builtRPM{version: "2"}.write(t))
	stored := testkit.Must(filepath.Glob(filepath.Join(dir, "Packages/*/*/*.rpm")))
	if len(stored) != 2 {
		t.Fatalf("the pool has %q, want two files", stored)
	}
	for _, file := range stored {
		testkit.Check(t, os.Chmod(file, 0o600))
	}
	publish()
	for _, file := range stored {
		if info := testkit.Must(os.Stat(file)); !webfile.IsReadable(info) {
			t.Errorf("%s has the mode %v", filepath.Base(file), info.Mode())
		}
	}
}
