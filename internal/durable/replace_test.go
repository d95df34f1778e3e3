package durable_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/durable"
)

func TestReplaceLeavesTheOldContentOrTheNew(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, want := range []string{"first, and longer", "second"} {
		if err := durable.Replace(path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	// What cannot be written, a directory being in the way, harms nothing.
	if err := os.Mkdir(path+durable.Unfinished, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := durable.Replace(path, []byte("third"), 0o600); err == nil {
		t.Error("written over a directory")
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "second" {
		t.Errorf("after a failure: %q, %v", got, err)
	}
}

func TestReplaceAllReplacesNothingBeforeAllAreWritten(t *testing.T) {
	dir := t.TempDir()
	first, second := filepath.Join(dir, "first"), filepath.Join(dir, "second")
	if err := os.WriteFile(first, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	// What cannot be written, a directory being in the way, keeps the other one.
	if err := os.Mkdir(second+durable.Unfinished, 0o700); err != nil {
		t.Fatal(err)
	}
	both := []durable.File{{Path: first, Data: []byte("new 1"), Mode: 0o600}, {Path: second, Data: []byte("new 2"), Mode: 0o600}}
	if err := durable.ReplaceAll(both...); err == nil {
		t.Error("written over a directory")
	}
	if got, err := os.ReadFile(first); err != nil || string(got) != "old" {
		t.Errorf("after a failure: %q, %v", got, err)
	}
	// The directory was empty, so the failure has cleared the way.
	if err := durable.ReplaceAll(both...); err != nil {
		t.Fatal(err)
	}
	for _, f := range both {
		if got, err := os.ReadFile(f.Path); err != nil || string(got) != string(f.Data) {
			t.Errorf("%s: %q, %v; want %q", f.Path, got, err, f.Data)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 2 {
		t.Errorf("left in the directory: %v, %v", left, err)
	}
}

func TestALinkInThePlaceOfTheUnfinishedFileIsNotFollowed(t *testing.T) {
	dir := t.TempDir()
	path, other := filepath.Join(dir, "file"), filepath.Join(dir, "other")
	if err := errors.Join(os.WriteFile(other, []byte("other"), 0o600), os.Symlink(other, path+durable.Unfinished)); err != nil {
		t.Fatal(err)
	}
	if err := durable.Copy(path, strings.NewReader("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{path: "new", other: "other"} {
		if got, err := os.ReadFile(file); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v; want %q", file, got, err, want)
		}
	}
}
