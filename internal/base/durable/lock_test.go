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
		testkit.Check(t, err)
		if _, err := durable.OpenAppend(path, 0o600); !errors.Is(err, durable.ErrInUse) {
			t.Errorf("a second time at once: %v", err)
		}
		if _, err := f.WriteString(text); err != nil {
			t.Fatal(err)
		}
		testkit.Check(t, f.Close())
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "one two" {
		t.Errorf("%q, %v", got, err)
	}
	link := filepath.Join(t.TempDir(), "link")
	testkit.Check(t, os.Symlink(path, link))
	if _, err := durable.OpenAppend(link, 0o600); err == nil {
		t.Error("a link was followed")
	}
}

func TestAClosedFileIsFreeThoughAChildHasItsDescriptor(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	f, err := durable.OpenAppend(path, 0o600)
	testkit.Check(t, err)
	inherited, err := syscall.Dup(int(f.Fd()))
	testkit.Check(t, err)
	defer os.NewFile(uintptr(inherited), path).Close()
	testkit.Check(t, f.Close())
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
