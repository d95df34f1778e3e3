package evidencedir

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func directoryWith(t *testing.T, root string, files ...attest.Digest) *directory {
	t.Helper()
	d := &directory{root: root, suite: "stable"}
	testkit.Check(t, d.create())
	testkit.Check(t, d.scan())
	testkit.Check(t, d.write([]byte("old"), files, nil))
	return d
}

func TestAllMayReadAndTheGroupMayWriteWhateverTheUmask(t *testing.T) {
	root := t.TempDir()
	testkit.Check(t, os.Chmod(root, 0o775))
	defer syscall.Umask(syscall.Umask(0o077))
	directoryWith(t, root, attest.Digest{1})
	testkit.Check(t, filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode() != fs.ModeDir|0o775 && info.Mode() != 0o644 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		return err
	}))
}

func TestNewEvidenceLeavesTheOtherNamesOfTheOldAlone(t *testing.T) {
	files := []attest.Digest{{1}, {2}, {3}}
	d := directoryWith(t, t.TempDir(), files...)
	for range 2 {
		testkit.Check(t, d.write([]byte("new"), files[1:], files))
	}
	for i, want := range []string{"old", "new", "new"} {
		if !hasContent(d.pathOf(files[i]), []byte(want)) {
			t.Errorf("file %d is not %s", i, want)
		}
	}
	if names, _ := filepath.Glob(d.path() + "/*/*"); len(names) != 3 || len(d.groupByInode(files)) != 2 {
		t.Errorf("%q, linked as %v; want three names of two files", names, d.groupByInode(files))
	}
}

func TestEvidenceIsDeletedOnlyLongAfterItLeftTheLastIndex(t *testing.T) {
	var (
		index   = attest.Digest{1}
		left    = attest.Digest{2}
		shared  = attest.Digest{3}
		returns = attest.Digest{4}
		unknown = attest.Digest{5}
	)
	d := directoryWith(t, t.TempDir(), index, left, shared, returns, unknown)
	v := parseInventory(nil)
	day := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	v.replace("core", &listing{Index: index, Complete: sortedSet{left, shared, returns}}, d.present, day.AddDate(-1, 0, 0))
	v.replace("extra", &listing{Complete: sortedSet{shared}}, d.present, day)
	v.replace("core", &listing{}, d.present, day)
	v.replace("core", &listing{Open: sortedSet{returns}}, d.present, day.Add(time.Hour))
	wantAfter := func(age time.Duration, want ...attest.Digest) {
		testkit.Check(t, v.prune(d, day.Add(age)))
		testkit.Check(t, d.scan())
		if diff := cmp.Diff(want, d.present.sorted()); diff != "" {
			t.Errorf("after %v (-want +got):\n%s", age, diff)
		}
	}
	wantAfter(Retention-time.Second, index, left, shared, returns, unknown)
	wantAfter(Retention, shared, returns, unknown)
}

func FuzzAnyInventoryCanBeContinued(f *testing.F) {
	f.Add([]byte(`{"invalid":"","indexes":{"main":{"logSize":3}},"unlisted":{}}`))
	f.Add([]byte(`{"invalid":"","indexes":{"other":null},"unlisted":{}}`))
	f.Add([]byte(`{"invalid":"AAAA"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		v := parseInventory(data)
		for i := range byte(2) {
			v.replace("main", &listing{Index: attest.Digest{9}, Complete: sortedSet{{1 + i}}}, set{{1}: true}, time.Unix(0, 0))
		}
		if again := parseInventory(testkit.Must(json.Marshal(v))); !again.needs(attest.Digest{2}) || len(again.Unlisted) != len(v.Unlisted) {
			t.Errorf("stored %+v, read %+v", v, again)
		}
	})
}

func TestARepairAheadOpensTheEvidenceOfTheNamedFiles(t *testing.T) {
	file := attest.Digest{1}
	d := directoryWith(t, t.TempDir(), file)
	testkit.Check(t, os.Chmod(d.pathOf(file), 0o600))
	w := &Writer{Root: d.root}
	w.RepairModes(d.suite, []attest.Digest{file})
	if mode := testkit.Must(os.Stat(d.pathOf(file))).Mode(); mode != 0o644 {
		t.Errorf("the evidence has the mode %v", mode)
	}
}
