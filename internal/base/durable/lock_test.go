package durable_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestOpenAppendIsForOneAtATimeAndAddsToTheEnd(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, text := range []string{"one ", "two"} {
		f, err := durable.OpenAppend(path, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := durable.OpenAppend(path, 0o600); !errors.Is(err, durable.ErrInUse) {
			t.Errorf("a second time at once: %v", err)
		}
		if _, err := f.WriteString(text); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "one two" {
		t.Errorf("%q, %v", got, err)
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	if _, err := durable.OpenAppend(link, 0o600); err == nil {
		t.Error("a link was followed")
	}
}

func TestAClosedFileIsFreeThoughAChildHasItsDescriptor(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	f, err := durable.OpenAppend(path, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := syscall.Dup(int(f.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer os.NewFile(uintptr(inherited), path).Close()
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if f, err = durable.OpenAppend(path, 0o600); err != nil {
		t.Fatal(err)
	}
	defer f.Close()
}

func TestLockWaitsForTheHolderOrTheContext(t *testing.T) {
	dir := t.TempDir()
	for path, mode := range map[string]os.FileMode{dir: durable.Directory, filepath.Join(dir, "lock"): 0o600} {
		holder := testkit.Must(durable.TryLock(path, mode))
		if err := durable.CheckUnlocked(path); !errors.Is(err, durable.ErrInUse) {
			t.Errorf("checking %s: %v", path, err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		if _, err := durable.Lock(ctx, path, mode, cancel); !errors.Is(err, durable.ErrInUse) || !errors.Is(err, context.Canceled) {
			t.Errorf("giving up on %s: %v", path, err)
		}
		next := testkit.Must(durable.Lock(t.Context(), path, mode, func() { holder.Close() }))
		testkit.Check(t, next.Close(), durable.CheckUnlocked(path))
	}
}
