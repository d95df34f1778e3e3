package durable_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

type files map[string]string

// enter makes a new directory with these files the working directory.
func enter(t *testing.T, with files) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range with {
		testkit.Check(t, os.WriteFile(name, []byte(text), 0o600))
	}
}

func wantFiles(t *testing.T, want files) {
	t.Helper()
	got := files{}
	for _, e := range testkit.Must(os.ReadDir(".")) {
		got[e.Name()] = string(testkit.Must(os.ReadFile(e.Name())))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("files (-want +got):\n%s", diff)
	}
}

func wantMode(t *testing.T, name string, want fs.FileMode) {
	t.Helper()
	if got := testkit.Must(os.Lstat(name)).Mode(); got != want {
		t.Errorf("%s has mode %v, want %v", name, got, want)
	}
}

// hiddenName returns the name under which a file is written first.
func hiddenName(name string) string {
	p := testkit.Must(durable.File{Path: name, Mode: 0o600}.Prepare())
	defer p.Close()
	return p.Name()
}

func TestReplaceChangesNoOtherFile(t *testing.T) {
	long := strings.Repeat("x", 255)
	enter(t, files{"file": "old, and longer", "file.new": "draft", "link.new": "draft"})
	testkit.Check(t, durable.Replace("file", []byte("new"), 0o600), durable.Replace(long, nil, 0o600), durable.ReplaceLink("link", "file"))
	wantFiles(t, files{"file": "new", "file.new": "draft", "link": "new", "link.new": "draft", long: ""})
}

func TestReplaceAllReplacesNothingBeforeAllAreWritten(t *testing.T) {
	before := files{"first": "old", "second": "old"}
	enter(t, before)
	half := func(f *os.File) error {
		_, err := f.WriteString("ne")
		return errors.Join(err, syscall.ENOSPC)
	}
	err := durable.ReplaceAll(durable.File{Path: "first", Data: []byte("new")}, durable.File{Path: "second", Fill: half})
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want a full disk", err)
	}
	wantFiles(t, before)
}

func TestTheNextWriteRemovesWhatACrashLeft(t *testing.T) {
	enter(t, nil)
	testkit.Check(t, os.WriteFile(hiddenName("file"), []byte("half"), 0o644), durable.Replace("file", []byte("new"), 0o600))
	wantFiles(t, files{"file": "new"})
	wantMode(t, "file", 0o600)
}

func TestRemovePartialSparesRunningWriters(t *testing.T) {
	enter(t, files{".reprosign-1.partial": "half"})
	p := testkit.Must(durable.File{Path: "file", Data: []byte("new"), Mode: 0o600}.Prepare())
	defer p.Close()
	testkit.Check(t, durable.RemovePartial("."), p.Commit())
	wantFiles(t, files{"file": "new"})
}

func TestALinkInThePlaceOfTheUnfinishedFileIsNotFollowed(t *testing.T) {
	enter(t, files{"other": "other"})
	hidden := hiddenName("file")
	testkit.Check(t, os.Symlink("other", hidden), os.Symlink("other", "file"))
	testkit.Check(t, durable.Copy("file", strings.NewReader("new"), 0o600), os.Remove(hidden))
	wantFiles(t, files{"file": "new", "other": "other"})
}

func TestConcurrentWritersNeverMixTheirContents(t *testing.T) {
	const size = 1 << 12
	enter(t, nil)
	var writers sync.WaitGroup
	for i := range byte(8) {
		writers.Go(func() {
			for range 10 {
				err := durable.Replace("file", bytes.Repeat([]byte{i}, size), 0o600)
				if got, _ := os.ReadFile("file"); err != nil || len(got) != size || bytes.Count(got, got[:1]) != size {
					t.Errorf("%d bytes, or mixed ones: %v", len(got), err)
				}
			}
		})
	}
	writers.Wait()
	testkit.Check(t, os.Remove("file"))
	wantFiles(t, files{})
}

func TestNoReplaceKeepsAFileThatAppearsMeanwhile(t *testing.T) {
	enter(t, nil)
	rival := func(*os.File) error {
		return durable.File{Path: "key", Data: []byte("first"), Mode: 0o600, NoReplace: true}.Write()
	}
	if err := (durable.File{Path: "key", Fill: rival, Mode: 0o600, NoReplace: true}).Write(); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want that it exists", err)
	}
	wantFiles(t, files{"key": "first"})
}

func TestOnlyAFileIsReplaced(t *testing.T) {
	enter(t, nil)
	testkit.Check(t, syscall.Mkfifo("pipe", 0o600), os.Mkdir("dir", 0o700))
	for _, name := range []string{"pipe", "dir", "dir/", "missing/file"} {
		if err := durable.Replace(name, nil, 0o600); err == nil || !strings.HasPrefix(err.Error(), "write "+name+": ") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTheUmaskCountsUnlessAFileIsInstalledOrPreserved(t *testing.T) {
	enter(t, files{"shared": "old"})
	defer syscall.Umask(syscall.Umask(0o077))
	testkit.Check(t, os.Chmod("shared", 0o664), os.Symlink("shared", "link"))
	testkit.Check(t, durable.Replace("own", nil, 0o644), durable.Install("public", nil, 0o644))
	testkit.Check(t, durable.File{Path: "link", Data: []byte("new"), Mode: 0o600, Preserve: true}.Write())
	wantFiles(t, files{"own": "", "public": "", "shared": "new", "link": "new"})
	wantMode(t, "own", 0o600)
	wantMode(t, "public", 0o644)
	wantMode(t, "shared", 0o664)

	testkit.Check(t, os.Mkdir("a", 0o700), durable.InstallDirectory("a/b/c", 0o755), durable.InstallDirectory("a", 0o755))
	wantMode(t, "a", fs.ModeDir|0o700)
	wantMode(t, "a/b", fs.ModeDir|0o755)
	wantMode(t, "a/b/c", fs.ModeDir|0o755)
}

func TestRootPreservesTheOwner(t *testing.T) {
	testkit.Require(t, testkit.Root)
	enter(t, files{"file": "old"})
	testkit.Check(t, os.Chown("file", 1, 2), durable.File{Path: "file", Preserve: true}.Write())
	if got := testkit.Must(os.Stat("file")).Sys().(*syscall.Stat_t); got.Uid != 1 || got.Gid != 2 {
		t.Errorf("the owner is %d:%d, want 1:2", got.Uid, got.Gid)
	}
}
