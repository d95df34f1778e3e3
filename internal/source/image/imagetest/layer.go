package imagetest

import (
	"archive/tar"
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Entry is an entry of an image layer. Its Size is raised to the length of Content if it is
// smaller.
type Entry struct {
	tar.Header

	Content string
}

// File returns the entry of an executable file.
func File(name, content string) Entry {
	return Entry{tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o755}, content}
}

// Link returns the entry of a symbolic link.
func Link(name, target string) Entry {
	return Entry{Header: tar.Header{Name: name, Typeflag: tar.TypeSymlink, Linkname: target}}
}

// Layer returns a tar file. It ends early if an entry has less content than its size says.
func Layer(t testing.TB, entries ...Entry) []byte {
	t.Helper()
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	for _, e := range entries {
		e.Size = max(e.Size, int64(len(e.Content)))
		testkit.Check(t, w.WriteHeader(&e.Header))
		if _, err := w.Write([]byte(e.Content)); err != nil {
			t.Fatal(err)
		}
		if e.Size > int64(len(e.Content)) {
			return layer.Bytes()
		}
	}
	testkit.Check(t, w.Close())
	return layer.Bytes()
}

// applets are the programs of [Busybox].
const applets = `awk basename cat chmod cp cut date dirname echo env find grep gzip head id ln ls mkdir mv pwd readlink rm
	sed sh sha256sum sort stat tar touch tr uname wc wget`

// Busybox returns a layer with a copy of this machine's /bin/busybox (package
// busybox-static). A shell and the usual programs in /bin are absolute symlinks to it. The
// layer has nothing else: no /usr, no /etc, no library.
func Busybox(t testing.TB) []byte {
	t.Helper()
	program, err := os.ReadFile("/bin/busybox")
	if err != nil {
		t.Fatalf("install the package busybox-static: %v", err)
	}
	entries := []Entry{File("bin/busybox", string(program))}
	for name := range strings.FieldsSeq(applets) {
		entries = append(entries, Link("bin/"+name, "/bin/busybox"))
	}
	return Layer(t, entries...)
}
