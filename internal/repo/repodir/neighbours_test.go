package repodir_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARemovedFileStaysUntilNoDatabaseInTheDirectoryListsIt(t *testing.T) {
	t.Parallel()
	s, dir := newSigner(t), t.TempDir()
	file := pacmanPackage(t, "plain")
	stored := filepath.Join(dir, testkit.Must(repodir.ReadPackage(policy.IndexPacman, "stable", file)).Entry.File)
	change(t, dir, policy.IndexPacman, s, []string{file})
	other := testkit.Must(repodir.Open(dir, policy.IndexPacman, "testing"))
	testkit.Check(t, other.Add(file))
	s.sign(t, testkit.Must(other.Write(other.NextDate(time.Now()), 0)))
	testkit.Check(t, other.Keep([]byte("request")))

	change(t, dir, policy.IndexPacman, s, nil, file)
	if !osfile.Exists(stored) {
		t.Fatal("the file of a pending database is deleted")
	}

	testkit.Check(t, other.Publish())
	change(t, dir, policy.IndexPacman, s, []string{file})
	changeOpened(t, other, s, nil, file)
	if !osfile.Exists(stored) {
		t.Fatal("the file of a published database is deleted")
	}
	if got := other.Warnings(); len(got) != 1 {
		t.Errorf("the warnings are %q, want one", got)
	}

	change(t, dir, policy.IndexPacman, s, nil, file)
	if osfile.Exists(stored) {
		t.Error("the file stays although no database lists it")
	}
}
