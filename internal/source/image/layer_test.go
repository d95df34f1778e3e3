package image_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/source/image"
	"github.com/reprosign/reprosign/internal/source/image/imagetest"
)

type entries = []imagetest.Entry

var file, link = imagetest.File, imagetest.Link

func entry(kind byte, name string, mode int64) imagetest.Entry {
	return imagetest.Entry{Header: tar.Header{Typeflag: kind, Name: name, Mode: mode}}
}

func hardLink(name, target string) imagetest.Entry {
	return imagetest.Entry{Header: tar.Header{Typeflag: tar.TypeLink, Name: name, Linkname: target}}
}

func newClient() image.Client {
	return image.Client{Architecture: runtime.GOARCH, MaxBytes: 32 << 30, Log: io.Discard}
}

// unpack unpacks an image into a new directory, and checks that nothing is left beside it.
func unpack(t *testing.T, c image.Client, reference string) (dir string, _ image.Image, _ error) {
	t.Helper()
	ref, err := image.ParseReference(reference)
	if err != nil {
		t.Fatal(err)
	}
	dir = filepath.Join(t.TempDir(), "image")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	unpacked, err := c.Unpack(t.Context(), ref, dir)
	if beside, err := os.ReadDir(filepath.Dir(dir)); err != nil || len(beside) != 1 {
		t.Errorf("beside the image: %v, %v", beside, err)
	}
	return dir, unpacked, err
}

// list has a line for everything below a directory: path, mode, and content or target.
func list(t *testing.T, dir string) (lines []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == dir {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		var content []byte
		if d.Type().IsRegular() {
			content, err = os.ReadFile(name) //nolint:gosec // nothing else changes the directory
		}
		target, _ := os.Readlink(name)
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %v %s%s", name[len(dir)+1:], info.Mode(), content, target)))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return lines
}

func wantRefusal(t *testing.T, err error, cause string) {
	t.Helper()
	if !errors.Is(err, image.ErrRefused) || !strings.Contains(err.Error(), cause) {
		t.Errorf("got %v, expected a refusal with %q", err, cause)
	}
}

func gzipped(t *testing.T, data []byte) []byte {
	t.Helper()
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	if _, err := w.Write(data); errors.Join(err, w.Close()) != nil {
		t.Fatal(err)
	}
	return compressed.Bytes()
}

func TestLayersAreAppliedInOrderAndWithoutPrivileges(t *testing.T) {
	t.Parallel()
	setuid := entry(tar.TypeReg, "bin/su", 0o6700)
	setuid.Uid, setuid.PAXRecords = 1234, map[string]string{"SCHILY.xattr.user.test": "1"}
	lower := imagetest.Layer(t, entry(tar.TypeDir, "./", 0), entry(tar.TypeDir, "./bin/", 0o2500), setuid, entry(tar.TypeReg, "secret", 0),
		file("gone/a", ""), file("again/old", ""), file("opaque/old", ""), file("opaque/sub/old", ""), file("lib/a", ""), file("usr/lib/a", "kept"),
		file("one", "first"), hardLink("two", "one"), file("null", ""), entry(tar.TypeDir, "shared", 0o733), link("was-link", "usr"))
	middle := imagetest.Layer(t, entry(tar.TypeDir, "/", 0o700), file(".wh.gone", ""), file("gone/.wh.a", ""), file(".wh.never", ""),
		file("opaque/sub/new", ""), file("opaque/.wh..wh..opq", ""), file("opaque/later", ""),
		link("lib", "usr/lib"), file("lib/.wh.a", ""), file("one", "second"), file(".wh.one", ""), file("again/new", ""), file(".wh.again", ""),
		file("shared/a", ""),
		entry(tar.TypeDir, "was-link", 0o755), file("was-link/.wh..wh..opq", ""))
	upper := imagetest.Layer(t, hardLink("three", "/two"), link("root", "/"), hardLink("root-too", "root"),
		entry(tar.TypeChar, "null", 0o666), entry(tar.TypeBlock, "disk", 0o666), entry(tar.TypeFifo, "pipe", 0o666))
	registry := imagetest.NewRegistry(t)
	dir, unpacked, err := unpack(t, newClient(), registry.Add([]string{"A=1", "B=x=y", "A=2"}, lower, gzipped(t, middle), zstd.EncodeTo(nil, upper)))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"again drwxr-xr-x", "again/new -rwxr-xr-x", "bin drwxr-xr-x", "bin/su -rwxr-xr-x", "lib Lrwxrwxrwx usr/lib", "one -rwxr-xr-x second",
		"opaque drwxr-xr-x", "opaque/later -rwxr-xr-x", "opaque/sub drwxr-xr-x", "opaque/sub/new -rwxr-xr-x",
		"root Lrwxrwxrwx /", "root-too Lrwxrwxrwx /", "secret -rw-r--r--", "shared dtrwxrwxrwx", "shared/a -rwxr-xr-x",
		"three -rwxr-xr-x first", "two -rwxr-xr-x first", "usr drwxr-xr-x", "usr/lib drwxr-xr-x", "usr/lib/a -rwxr-xr-x kept", "was-link drwxr-xr-x",
	}
	if diff := cmp.Diff(want, list(t, dir)) + cmp.Diff(map[string]string{"A": "2", "B": "x=y"}, unpacked.Env); diff != "" {
		t.Error(diff)
	}
	var stat unix.Stat_t
	if err := unix.Stat(filepath.Join(dir, "bin/su"), &stat); err != nil || int(stat.Uid) != os.Geteuid() {
		t.Errorf("the owner is %d: %v", stat.Uid, err)
	}
	if _, err := unix.Getxattr(filepath.Join(dir, "bin/su"), "user.test", nil); err == nil {
		t.Error("an extended attribute reached the disk")
	}
}

func TestLayersThatLeaveTheImageAreRefused(t *testing.T) {
	t.Parallel()
	registry, outside := imagetest.NewRegistry(t), t.TempDir()
	victim := filepath.Join(outside, "victim")
	if err := os.WriteFile(victim, []byte("unchanged"), 0o600); err != nil {
		t.Fatal(err)
	}
	before := list(t, outside)
	lower := imagetest.Layer(t, link("out", outside), link("up", ".."), file("dir/file", ""))
	for name, test := range map[string]struct {
		upper entries
		cause string
	}{
		"parent":                   {entries{file("../a", "")}, `"../a" has ".."`},
		"parent in the middle":     {entries{file("out/../a", "")}, `has ".."`},
		"absolute":                 {entries{file(victim, "")}, "has an absolute path"},
		"absolute link":            {entries{file("out/victim", "")}, `through the symbolic link "out"`},
		"relative link":            {entries{file("up/a", "")}, `through the symbolic link "up"`},
		"link in the same layer":   {entries{file("dir/a", ""), link("dir", outside), file("dir/victim", "")}, `through the symbolic link "dir"`},
		"below a file":             {entries{file("dir/file/a", "")}, `through the file "dir/file"`},
		"hard link to a parent":    {entries{hardLink("a", "../victim")}, `hard link "a" has ".."`},
		"hard link to the host":    {entries{hardLink("a", victim)}, "not another file of the image"},
		"hard link through a link": {entries{hardLink("a", "out/victim")}, `through the symbolic link "out"`},
		"hard link to a directory": {entries{hardLink("a", "dir")}, "not another file of the image"},
		"whiteout through a link":  {entries{file("out/.wh.victim", "")}, `through the symbolic link "out"`},
		"opaque through a link":    {entries{link("a", outside), file("a/.wh..wh..opq", "")}, `through the symbolic link "a"`},
		"whiteout of the parent":   {entries{file(".wh...", "")}, "names no file"},
		"whiteout of itself":       {entries{file("dir/.wh..", "")}, "names no file"},
		"whiteout of nothing":      {entries{file("dir/.wh.", "")}, "names no file"},
		"below a whiteout":         {entries{file(".wh..wh.plnk/1", "")}, "below a whiteout"},
		"unknown type":             {entries{entry('Z', "a", 0)}, "unknown type"},
		"replaced directory":       {entries{file("a/b/c", ""), file("a", "")}, "contradict"},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, err := unpack(t, newClient(), registry.Add(nil, lower, imagetest.Layer(t, test.upper...)))
			wantRefusal(t, err, test.cause)
			if diff := cmp.Diff(before, list(t, outside)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// sparseLayer has GNU tar pack a file of 1 GiB that is one hole.
func sparseLayer(t *testing.T, format string) []byte {
	t.Helper()
	layer, err := exec.CommandContext(t.Context(), "sh", "-c", `cd "$0" && truncate -s 1G hole && tar -cS --format="$1" hole`, t.TempDir(), format).Output()
	if err != nil {
		t.Fatal(err)
	}
	return layer
}

func TestLayersThatGrowWithoutLimitAreRefused(t *testing.T) {
	t.Parallel()
	registry := imagetest.NewRegistry(t)
	sized := func(size int64) []byte {
		return imagetest.Layer(t, imagetest.Entry{Header: tar.Header{Name: "large", Size: size}})
	}
	// A reader of tar files skips such headers by itself, so no entry is ever counted.
	longName := imagetest.Layer(t, imagetest.Entry{Header: tar.Header{Name: strings.Repeat("a", 1<<19), Format: tar.FormatGNU}})
	longName = longName[:len(longName)-3*512]
	for name, test := range map[string]struct {
		layers   [][]byte
		maxBytes int64
		cause    string
	}{
		"size":           {[][]byte{sized(1<<63 - 1)}, 32 << 30, "unpacks to more than 34359738368 bytes"},
		"growth":         {[][]byte{sized(1 << 30)}, 32 << 30, "100 times its compressed size"},
		"GNU sparse":     {[][]byte{sparseLayer(t, "gnu")}, 32 << 30, "100 times its compressed size"},
		"PAX sparse":     {[][]byte{sparseLayer(t, "pax")}, 32 << 30, "100 times its compressed size"},
		"empty files":    {slices.Repeat([][]byte{imagetest.Layer(t, file("a", ""))}, 20), 64 << 10, "layer 17: refused: it unpacks to more than 65536 bytes"},
		"directories":    {[][]byte{imagetest.Layer(t, file(strings.Repeat("a/", 20)+"a", ""))}, 64 << 10, "unpacks to more than 65536 bytes"},
		"endless header": {[][]byte{bytes.Repeat(gzipped(t, longName), 4)}, 1 << 20, "unpacks to more than 1048576 bytes"},
		"depth":          {[][]byte{imagetest.Layer(t, file(strings.Repeat("a/", 64)+"a", ""))}, 1 << 20, "nested too deeply"},
		"name":           {[][]byte{imagetest.Layer(t, file(strings.Repeat("a", 256), ""))}, 1 << 20, "too long a path"},
		"target":         {[][]byte{imagetest.Layer(t, link("a", strings.Repeat("a", 2049)))}, 1 << 20, "1 to 2048 bytes"},
		"layers":         {make([][]byte, 129), 1 << 20, "129 layers"},
		"download":       {[][]byte{make([]byte, 1024), make([]byte, 1024)}, 2047, "layers have more than 2047 bytes"},
		"zstd window":    {[][]byte{{0x28, 0xb5, 0x2f, 0xfd, 0, 18 << 3, 1, 0, 0}}, 1 << 20, "window size exceeded"},
		"cut off":        {[][]byte{sized(1)}, 1 << 20, "not a tar file"},
		"no tar":         {[][]byte{[]byte("text")}, 1 << 20, "not a tar file"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClient()
			c.MaxBytes = test.maxBytes
			_, _, err := unpack(t, c, registry.Add(nil, test.layers...))
			wantRefusal(t, err, test.cause)
		})
	}
}

// writer calls a function for each write.
type writer func()

func (w writer) Write(p []byte) (int, error) {
	w()
	return len(p), nil
}

func TestAnInterruptionIsNoFaultOfTheImageOrTheRegistry(t *testing.T) {
	t.Parallel()
	ref, err := image.ParseReference(imagetest.NewRegistry(t).Add(nil, imagetest.Layer(t)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := newClient()
	c.Log = writer(cancel)
	if _, err := c.Unpack(ctx, ref, t.TempDir()); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
