package repodir

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// openBesidePredecessor opens a directory in which another tool serves bookworm, with a link called stable.
func openBesidePredecessor(t *testing.T) *Repository {
	t.Helper()
	dir := t.TempDir()
	release := "Suite: stable\nCodename: bookworm\nDate: Mon, 01 Jan 2024 00:00:00 UTC\nComponents: tools\n" +
		"SHA256:\n " + attest.SHA256(nil).String() + " 0 tools/binary-amd64/Packages\n"
	testkit.Check(t, os.MkdirAll(filepath.Join(dir, "dists/bookworm"), 0o755))
	testkit.Check(t, os.WriteFile(filepath.Join(dir, "dists/bookworm/Release"), []byte(release), 0o644))
	testkit.Check(t, os.Symlink("bookworm", filepath.Join(dir, "dists/stable")))
	return testkit.Must(Open(dir, policy.IndexApt, "stable"))
}

func TestNoIndexIsWrittenThatAPredecessorWouldHide(t *testing.T) {
	t.Parallel()
	r := openBesidePredecessor(t)
	if _, err := r.Write(time.Now(), 0); err == nil {
		t.Error("the index was written")
	}
	testkit.Check(t, r.Close())
}

func TestTheNextRunFinishesAnInterruptedMove(t *testing.T) {
	t.Parallel()
	for done := range new(Repository).steps() {
		r := openBesidePredecessor(t)
		old := testkit.Must(r.Predecessor())
		r.Succeed(old, time.Now())
		for _, f := range old.Fields {
			r.SetField(f)
		}
		testkit.Must(r.Write(r.NextDate(time.Now()), 0))
		testkit.Check(t, r.Keep(nil))
		for _, step := range r.steps()[:done] {
			testkit.Check(t, step())
		}
		testkit.Check(t, r.Close())

		r = testkit.Must(Open(r.dir, policy.IndexApt, "stable"))
		if _, isPending := r.Pending(); isPending {
			testkit.Check(t, r.Publish())
		}
		for _, name := range []string{"stable", "bookworm"} {
			if !osfile.Same(r.distribution(name), r.inIndexes(currentLink)) {
				t.Errorf("after %d steps, clients of %s do not get the new index", done, name)
			}
		}
		testkit.Check(t, r.Close())
	}
}
