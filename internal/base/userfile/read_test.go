package userfile_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// pipe returns a named pipe through which the text comes once.
func pipe(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	go func() {
		if err := os.WriteFile(path, []byte(text), 0); err != nil {
			t.Error(err)
		}
	}()
	return path
}

func TestAPipeCanBeReadLikeAFile(t *testing.T) {
	t.Parallel()
	if got, err := userfile.ReadFile(pipe(t, "hello"), 5); err != nil || string(got) != "hello" {
		t.Errorf("got %q, %v", got, err)
	}
	f, err := userfile.Open(pipe(t, "hello"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, r := range []io.Reader{f, io.NewSectionReader(f, 0, 100)} {
		got, err := io.ReadAll(r)
		if err != nil || string(got) != "hello" {
			t.Errorf("got %q, %v", got, err)
		}
	}
}

func TestWhatIsNoFileIsCalledWhatItIs(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]string{t.TempDir(): "a directory", "/dev/null": "a device", "/nonexistent/file": "open /nonexistent/file"} {
		if _, err := userfile.Open(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q in it", path, err, want)
		}
	}
	if _, err := userfile.ReadFile(pipe(t, "123456"), 5); err == nil || !strings.Contains(err.Error(), "more than 5 bytes") {
		t.Errorf("too large: got %v", err)
	}
	if _, err := userfile.ReadText(pipe(t, "Zo\xeb"), 100); err == nil || !strings.Contains(err.Error(), "UTF-8") {
		t.Errorf("Latin-1: got %v", err)
	}
}

func TestJSONThatIsLargeOnlyInMemoryIsRefused(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"deep":   strings.Repeat("[", 1<<20),
		"values": "[" + strings.Repeat("{},", 1<<20) + "{}]",
		"broken": `{"a":"\`,
		"twice":  `{"a":1,"a":2}`,
	} {
		if _, err := userfile.CanonicalJSON([]byte(text)); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if got, err := userfile.CanonicalJSON([]byte(`{"b":"[{\"[",  "a":[1]}`)); err != nil || string(got) != `{"a":[1],"b":"[{\"["}` {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestTheLimitsOfJSONAreExact(t *testing.T) {
	t.Parallel()
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	// The names of members are not values.
	values := func(n int) string {
		return "[" + strings.Repeat(`{"a":[]},`, 1000) + strings.Repeat("0,", n-2002) + "0]"
	}
	for _, c := range []struct{ largest, refused, want string }{
		{nested(32), nested(33), "nested more than 32 deep"},
		{values(1 << 17), values(1<<17 + 1), "more than 131072 values"},
	} {
		if _, err := userfile.CanonicalJSON([]byte(c.largest)); err != nil {
			t.Errorf("at the limit: %v", err)
		}
		if _, err := userfile.CanonicalJSON([]byte(c.refused)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
