package repodir

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAKeptIndexIsPublishedWhereverTheProcessEnded(t *testing.T) {
	t.Parallel()
	const testdata, old, added = "../../../attest/packaging/testdata/", "sesame-1:2.3-1-x86_64.pkg.tar.zst", "sesame-doc-1:2.3-1-any.pkg.tar.zst"
	for done := range 5 {
		dir := t.TempDir()
		r, err := Open(dir, policy.IndexPacman, "core")
		testkit.Check(t, err)
		write := func() error { _, err := r.Write(r.NextDate(time.Now()), 0); return err }
		testkit.Check(t, r.Add(testdata+"plain.pkg.tar.zst"), write(), r.Publish())
		testkit.Check(t, r.Add(testdata+"other-name.pkg.tar.zst"), r.Remove(old), write(), r.Keep([]byte("note")))
		if _, err := os.Stat(filepath.Join(dir, added)); err == nil {
			t.Error("a package is in the repository before its index is signed")
		}
		for _, step := range r.steps()[:done] {
			testkit.Check(t, step())
		}
		testkit.Check(t, r.Close())

		r, err = Open(dir, policy.IndexPacman, "core")
		testkit.Check(t, err)
		if kept, there := r.Pending(); there != (done < 2) || there && string(kept.Note) != "note" {
			t.Fatalf("after %d steps: pending %v, %+v", done, there, kept)
		} else if there {
			testkit.Check(t, r.Publish())
		}
		if len(r.packages) != 1 || r.packages[0].file != added {
			t.Errorf("after %d steps it lists %v", done, r.packages)
		}
		if files, err := filepath.Glob(filepath.Join(dir, "*.zst")); err != nil || len(files) != 1 || filepath.Base(files[0]) != added {
			t.Errorf("after %d steps it has %q, %v", done, files, err)
		}
		testkit.Check(t, r.Remove(old), r.Close()) // the interrupted command is run again
	}
}

func TestPublishPreparesAgainOnlyAfterALongWait(t *testing.T) {
	t.Parallel()
	for wait, wantAgain := range map[time.Duration]bool{0: false, time.Hour: true} {
		r := testkit.Must(Open(t.TempDir(), policy.IndexApt, "stable"))
		record := filepath.Join(filepath.Dir(testkit.Must(r.Write(time.Now(), 0))), ReplacedLists)
		testkit.Check(t, r.Keep(nil))
		r.Prepare()
		prepared := testkit.Must(os.Open(record)) // While it is open, no other file can get its inode.
		r.prepared = time.Now().Add(-wait)
		testkit.Check(t, r.Publish(), r.Close())
		if again := !os.SameFile(testkit.Must(prepared.Stat()), testkit.Must(os.Stat(record))); again != wantAgain {
			t.Errorf("after a wait of %v, prepared again = %v", wait, again)
		}
		testkit.Check(t, prepared.Close())
	}
}
