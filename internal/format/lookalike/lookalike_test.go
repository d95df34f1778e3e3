package lookalike_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/lookalike"
)

// This program has every text and magic number that the checks look for.
func TestAProgramIsNoIndex(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(self)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"", string(program), tarFile("a-b-1.0/bin/a", string(program))} {
		if err := check(t, file); err != nil {
			t.Errorf("%.20q: %v", file, err)
		}
	}
}

// A report blames the source for ever, so a fault of the machine must not look like a refusal.
func TestAFaultOfTheMachineIsNoRefusal(t *testing.T) {
	t.Parallel()
	closed, err := os.Open(os.DevNull)
	if err = errors.Join(err, closed.Close()); err != nil {
		t.Fatal(err)
	}
	if err := lookalike.Check(t.Context(), closed, 1); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("a file that cannot be read: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := lookalike.Check(ctx, strings.NewReader("text"), 4); !errors.Is(err, context.Canceled) {
		t.Errorf("a build that was stopped: %v", err)
	}
}

func FuzzEveryFileIsRefusedWithAReasonOrPasses(f *testing.F) {
	database := tarFile("a-1-1/desc", desc)
	for _, seed := range []string{
		gitTag, aptRelease, database, pax("path", "a-1-1/desc") + database, rpm() + "070701" + strings.Repeat("0", 110),
		"PK\x03\x04\x14\x00\x00\x00\x08" + strings.Repeat("\x00", 17) + "\x0a\x00\x00\x00a-1-1/desc\x03\x00",
		"\x5d\x00\x10\x00\x00" + strings.Repeat("\xff", 8) + "\x00\x00\x00\x00\x00", "LZIP\x01\x0c\x00\x00\x00\x00\x00",
		"\x28\xb5\x2f\xfd\x00\x00\x01\x00\x00", "MZ Rar!\x1a\x07\x01\x00" + strings.Repeat("\x01", 40),
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		plain := check(t, string(data))
		// Compression hides nothing from pacman.
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		if _, err := z.Write(data); errors.Join(err, z.Close()) != nil {
			t.Fatal(err)
		}
		if check(t, packed.String()) == nil && plain != nil && strings.HasPrefix(plain.Error(), "pacman") && !bytes.Contains(data, []byte("PK\x05\x06")) {
			t.Errorf("it passes only if it is compressed: %v", plain)
		}
	})
}
