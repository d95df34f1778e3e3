package packaging_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
)

// member is a file of an archive. One that begins with -> is a link.
type member struct{ name, content string }

func tarOf(t *testing.T, members ...member) string {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, m := range members {
		h := &tar.Header{Name: m.name, Mode: 0o644, Size: int64(len(m.content))}
		if target, ok := strings.CutPrefix(m.content, "->"); ok {
			h.Typeflag, h.Linkname, h.Size, m.content = tar.TypeSymlink, target, 0, ""
		}
		if err := w.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, m.content); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func debOf(members ...member) string {
	var out strings.Builder
	out.WriteString("!<arch>\n")
	for _, m := range append([]member{{"debian-binary", "2.0\n"}}, members...) {
		fmt.Fprintf(&out, "%-16s%-12d%-6d%-6d%-8s%-10d`\n%s%s", m.name, 0, 0, 0, "100644", len(m.content), m.content, "\n"[:len(m.content)%2])
	}
	return out.String()
}

func zipOf(t *testing.T, members ...member) string {
	t.Helper()
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, m := range members {
		w, err := z.Create(m.name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, m.content); err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func packed(t *testing.T, pack func(io.Writer) (io.WriteCloser, error), content string) string {
	t.Helper()
	var out bytes.Buffer
	w, err := pack(&out)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(w, content); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func toZstd(w io.Writer) (io.WriteCloser, error) { return zstd.NewWriter(w) }
func toGzip(w io.Writer) (io.WriteCloser, error) { return gzip.NewWriter(w), nil }

// controlXZ is the control member of a real package, and where it lies in it.
func controlXZ(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", "plain.deb"))
	if err != nil {
		t.Fatal(err)
	}
	begin := bytes.Index(data, []byte("\xfd7zXZ"))
	end := begin + bytes.Index(data[begin:], []byte("YZ")) + 2
	return string(data[begin:end])
}

func TestADescriptionThatCouldBeReadInTwoWaysIsRefused(t *testing.T) {
	t.Parallel()
	const (
		control = "Package: a\nVersion: 1\nArchitecture: all\n"
		info    = "pkgname = a\npkgver = 1-1\narch = any\n"
		headers = "Name: a\nVersion: 1\n"
		wheel   = "Tag: py3-none-any\n"
	)
	good := tarOf(t, member{"./control", control})
	xz := controlXZ(t)
	// The size of the dictionary is the last byte of the only filter.
	hungry := []byte(xz)
	hungry[12+bytes.Index(hungry[12:], []byte{0x21, 1})+2] = 40 // 4 GiB
	checksum := 12 + int(hungry[12])*4
	binary.LittleEndian.PutUint32(hungry[checksum:], crc32.ChecksumIEEE(hungry[12:checksum]))

	for name, c := range map[string]struct{ kind, content, why string }{
		"deb, two descriptions":  {"deb", debOf(member{"control.tar", good}, member{"control.tar.gz", "x"}), "are both control.tar"},
		"deb, a hidden name":     {"deb", debOf(member{"control.tar", good}, member{"#1/14", "control.tar.gz"}), "its name in its header"},
		"deb, a listed name":     {"deb", debOf(member{"control.tar", good}, member{"//", "control.tar.gz/\n"}, member{"/0", "x"}), "its name in its header"},
		"deb, none":              {"deb", debOf(member{"data.tar", good}), "no member control.tar"},
		"deb, no control":        {"deb", debOf(member{"control.tar", tarOf(t, member{"x/control", control})}), "no file control"},
		"deb, control twice":     {"deb", debOf(member{"control.tar", tarOf(t, member{"control", control}, member{".//control", control})}), "two files named control"},
		"deb, control by a link": {"deb", debOf(member{"control.tar", tarOf(t, member{"control", control}, member{"x", "->."}, member{"x/control", "b"})}), "not a regular file"},
		"deb, two paragraphs":    {"deb", debOf(member{"control.tar", tarOf(t, member{"control", control + "\nPackage: b\n"})}), "more than one paragraph"},
		"deb, field twice":       {"deb", debOf(member{"control.tar", tarOf(t, member{"control", control + "package: b\n"})}), "given twice"},
		"deb, strange source":    {"deb", debOf(member{"control.tar", tarOf(t, member{"control", control + "Source: b (1) c\n"})}), "not a name and a version"},
		"deb, no architecture":   {"deb", debOf(member{"control.tar", tarOf(t, member{"control", control[:22]})}), "no architecture"},
		"deb, strange packing":   {"deb", debOf(member{"control.tar.lzma", "x"}), "unknown method"},
		"deb, cut short":         {"deb", debOf(member{"control.tar", good})[:600], "invalid size"},
		"deb, many members":      {"deb", debOf(make([]member, 20)...), "more than 16 members"},
		"xz, much memory":        {"deb", debOf(member{"control.tar.xz", string(hungry)}), "exceeds configured dictionary"},
		// Other readers would unpack what follows, and find another control file there.
		"xz, another follows":   {"deb", debOf(member{"control.tar.xz", xz + xz}), "unexpected data"},
		"xz, cut short":         {"deb", debOf(member{"control.tar.xz", xz[:len(xz)-80]}), "unexpected EOF"},
		"pacman, info twice":    {"pkg.tar.zst", packed(t, toZstd, tarOf(t, member{".PKGINFO", info}, member{"x", ""}, member{".PKGINFO", info})), "two files .PKGINFO"},
		"pacman, info as ./":    {"pkg.tar.zst", packed(t, toZstd, tarOf(t, member{"./.PKGINFO", info}, member{".PKGINFO", info})), "two files .PKGINFO"},
		"pacman, name twice":    {"pkg.tar.zst", packed(t, toZstd, tarOf(t, member{".PKGINFO", info + "pkgname=b\n"})), "pkgname is given twice"},
		"pacman, no info":       {"pkg.tar.zst", packed(t, toZstd, tarOf(t, member{"x", ""})), "no architecture"},
		"wheel, metadata twice": {"wheel", zipOf(t, member{"a.dist-info/METADATA", headers}, member{"a.dist-info/WHEEL", wheel}, member{"b.dist-info/METADATA", headers}), "two files named METADATA"},
		"wheel, name twice":     {"wheel", zipOf(t, member{"a.dist-info/METADATA", "Summary: x\rName: b\n" + headers}, member{"a.dist-info/WHEEL", wheel}), "2 values of name"},
		"wheel, two machines":   {"wheel", zipOf(t, member{"a.dist-info/METADATA", headers}, member{"a.dist-info/WHEEL", wheel + "Tag: py3-none-linux_x86_64\n"}), "for architectures"},
		"wheel, no tag":         {"wheel", zipOf(t, member{"a.dist-info/METADATA", headers}), "no tag"},
		"sdist, info twice":     {"sdist", packed(t, toGzip, tarOf(t, member{"a/PKG-INFO", headers}, member{"b/PKG-INFO", headers})), "two files PKG-INFO"},
		"sdist, name in text":   {"sdist", packed(t, toGzip, tarOf(t, member{"a/PKG-INFO", "Version: 1\n\nName: a\n"})), "0 values of name"},
		"long description":      {"sdist", packed(t, toGzip, tarOf(t, member{"a/PKG-INFO", headers + strings.Repeat("a", 9<<20)})), "more than 8388608 bytes"},
	} {
		got, err := packaging.Read(strings.NewReader(c.content), int64(len(c.content)), c.kind)
		if err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: got %v, %v; want …%s…", name, got, err, c.why)
		}
	}
}

func TestAControlMemberMayNotUnpackWithoutEnd(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	z, err := zstd.NewWriter(&out)
	if err != nil {
		t.Fatal(err)
	}
	w := tar.NewWriter(z)
	const size = 300 << 20
	if err := w.WriteHeader(&tar.Header{Name: "md5sums", Size: size}); err != nil {
		t.Fatal(err)
	}
	if _, err := io.CopyN(w, zeros{}, size); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	content := debOf(member{"control.tar.zst", out.String()})
	if _, err := packaging.Read(strings.NewReader(content), int64(len(content)), "deb"); err == nil || !strings.Contains(err.Error(), "unpacks to more than") {
		t.Errorf("got %v", err)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestAZipFileWithAHugeDirectoryIsRefused(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	name := strings.Repeat("x", 60_000)
	for i := range 500 {
		if _, err := z.Create(fmt.Sprint(name, i)); err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := packaging.OpenZip(bytes.NewReader(out.Bytes()), int64(out.Len())); err == nil || !strings.Contains(err.Error(), "would have to be read") {
		t.Errorf("got %v", err)
	}
}

// An rpm's header is an index of tags; rpm takes the one or the other of two.
func TestAnRPMThatNamesItselfTwiceIsRefused(t *testing.T) {
	t.Parallel()
	good, err := os.ReadFile(filepath.Join("testdata", "plain.rpm"))
	if err != nil {
		t.Fatal(err)
	}
	tag := func(n uint32) []byte { return append(binary.BigEndian.AppendUint32(nil, n), 0, 0, 0, 6) }
	for name, c := range map[string]struct {
		from, to []byte
		why      string
	}{
		"name twice": {tag(1022), tag(1000), "tag 1000 is given twice"},
		"no text":    {tag(1000), append(tag(1000)[:7], 8), "is not a string"},
		"no version": {tag(1001), tag(9001), "no version, release or architecture"},
		"no header":  {[]byte{0x8e, 0xad, 0xe8}, []byte{0, 0, 0}, "no usable header"},
	} {
		bad := bytes.ReplaceAll(good, c.from, c.to)
		if got, err := packaging.Read(bytes.NewReader(bad), int64(len(bad)), "rpm"); err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%s: got %v, %v; want …%s…", name, got, err, c.why)
		}
	}
	for size := range len(good) {
		if size%97 != 0 {
			continue
		}
		// A file may end within its payload, which is not read.
		if got, err := packaging.Read(bytes.NewReader(good[:size]), int64(size), "rpm"); err == nil && got.Name != "sesame" {
			t.Errorf("%d bytes of an rpm: got %v", size, got)
		}
	}
}

// FuzzADescriptionIsWholeOrRefused feeds what a hostile build might write.
func FuzzADescriptionIsWholeOrRefused(f *testing.F) {
	kinds := []string{"deb", "pkg.tar.zst", "rpm", "srpm", "wheel", "sdist"}
	for _, p := range packages {
		data, err := os.ReadFile(filepath.Join("testdata", p.file))
		if err != nil {
			f.Fatal(err)
		}
		for i, kind := range kinds {
			if kind == p.want.Kind {
				f.Add(byte(i), data)
			}
		}
	}
	f.Fuzz(func(t *testing.T, n byte, content []byte) {
		kind := kinds[int(n)%len(kinds)]
		d, err := packaging.Read(bytes.NewReader(content), int64(len(content)), kind)
		if (err == nil) != (d.Kind == kind && d.Name != "" && d.Version != "" && d.Source != "" && d.SourceVersion != "") {
			t.Errorf("%s: %v, %v", kind, d, err)
		}
	})
}

func TestAWheelMayHaveACompressedTag(t *testing.T) {
	t.Parallel()
	const platforms = "manylinux_2_17_x86_64.manylinux2014_x86_64"
	for tag, good := range map[string]bool{"cp311-cp311-" + platforms: true, "py2.py3-none-" + platforms: true, "py3-none-" + platforms + ".linux_aarch64": false} {
		wheel := zipOf(t, member{"a.dist-info/METADATA", "Name: a\nVersion: 1\n"}, member{"a.dist-info/WHEEL", "Tag: " + tag + "\n"})
		d, err := packaging.Read(strings.NewReader(wheel), int64(len(wheel)), "wheel")
		if err == nil {
			err = d.Check("a-1-"+tag+".whl", attest.Request{Source: "a", Version: "1", Architecture: "amd64"})
		}
		if (err == nil) != good {
			t.Errorf("%s: got %v", tag, err)
		}
	}
}
