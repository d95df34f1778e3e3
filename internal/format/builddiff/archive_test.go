package builddiff_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/zstd"

	"github.com/reprosign/reprosign/internal/format/builddiff"
	"github.com/reprosign/reprosign/internal/source/project"
)

type entry struct {
	tar.Header

	content string
}

func file(name, content string) entry {
	return entry{tar.Header{Name: name, Mode: 0o644, Size: int64(len(content))}, content}
}

func (e entry) with(change func(*tar.Header)) entry {
	change(&e.Header)
	return e
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func tarOf(t testing.TB, entries ...entry) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, e := range entries {
		check(t, w.WriteHeader(&e.Header))
		_, err := io.WriteString(w, e.content)
		check(t, err)
	}
	check(t, w.Close())
	return out.Bytes()
}

func zipOf(t testing.TB, entries ...entry) []byte {
	t.Helper()
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, e := range entries {
		content, err := w.CreateHeader(&zip.FileHeader{Name: e.Name, Modified: e.ModTime})
		check(t, err)
		_, err = io.WriteString(content, e.content)
		check(t, err)
	}
	check(t, w.Close())
	return out.Bytes()
}

func gzipped(t testing.TB, data []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(data)
	check(t, err)
	check(t, w.Close())
	return out.Bytes()
}

func debOf(t testing.TB, control, data entry) []byte {
	t.Helper()
	deb := []byte("!<arch>\n")
	contents := [][]byte{[]byte("2.0\n"), gzipped(t, tarOf(t, control)), tarOf(t, data)}
	for i, name := range []string{"debian-binary", "control.tar.gz", "data.tar"} {
		deb = fmt.Appendf(deb, "%-48s%-10d`\n%s%s", name, len(contents[i]), contents[i], "\n"[:len(contents[i])%2])
	}
	return deb
}

// describe returns the lines for the screen. A full list goes to the test's directory.
func describe(t *testing.T, file, reference []byte) []string {
	t.Helper()
	open := func(data []byte) *io.SectionReader {
		return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
	}
	d, err := builddiff.Compare(t.Context(), open(file), open(reference))
	if err != nil {
		return builddiff.Describe(nil, err)
	}
	return d.Report(t.TempDir())
}

func TestTheLinesSayWhatDiffers(t *testing.T) {
	t.Parallel()
	const same = "all members have the same content; "
	const added, changed = "members: 1 added, 0 missing, 0 changed", "members: 0 added, 0 missing, 1 changed"
	a, b := file("xz/a", "a\n"), file("xz/b", "b")
	later := a.with(func(h *tar.Header) { h.ModTime, h.Uname = time.Unix(1e9, 0), "maintainer" })
	plain := tarOf(t, a, b)
	encoder, err := zstd.NewWriter(nil)
	check(t, err)
	for name, c := range map[string]struct {
		file, reference []byte
		want            []string
	}{
		"a planted file": {gzipped(t, tarOf(t, later, b, file("xz/m4/build-to-host.m4", "x"))), plain, []string{added, "added: xz/m4/build-to-host.m4", "members also differ in times and owners"}},
		"added files come first": {
			tarOf(t, file("xz/a", "other\n"), file("xz/z", "")), plain,
			[]string{
				"members: 1 added, 1 missing, 1 changed", "added: xz/z", "missing: xz/b", "changed: xz/a (content)",
				"text of xz/a:", "  | @@ -1,1 +1,1 @@", "  | -a", "  | +other",
			},
		},
		"times and owners": {tarOf(t, later, b), plain, []string{same + "they differ only in times and owners"}},
		"order":            {tarOf(t, b, a), plain, []string{same + "they differ only in order"}},
		"umask":            {tarOf(t, a.with(func(h *tar.Header) { h.Mode = 0o664 }), b), plain, []string{same + "they differ only in permissions"}},
		"compression":      {encoder.EncodeAll(plain, nil), gzipped(t, plain), []string{same + "only the compression or the headers differ"}},
		"setuid":           {tarOf(t, a.with(func(h *tar.Header) { h.Mode = 0o4644 }), b), plain, []string{changed, "changed: xz/a (mode)"}},
		"writable for all": {tarOf(t, a.with(func(h *tar.Header) { h.Mode = 0o646 }), b), plain, []string{changed, "changed: xz/a (mode)", "members also differ in permissions"}},
		"capabilities": {
			tarOf(t, a.with(func(h *tar.Header) { h.PAXRecords = map[string]string{"SCHILY.xattr.security.capability": "x"} }), b), plain,
			[]string{changed, "changed: xz/a (extended attributes)"},
		},
		"a link": {
			tarOf(t, a, file("xz/b", "").with(func(h *tar.Header) { h.Typeflag, h.Linkname = tar.TypeSymlink, "a" })), plain,
			[]string{changed, "changed: xz/b (type)"},
		},
		"a repeated name":  {tarOf(t, file("xz/a", "x"), a, b), plain, []string{changed, "changed: xz/a (other entries of the same name)", "members also differ in order"}},
		"a second archive": {slices.Concat(plain, plain), plain, []string{added, `added: "(data after the end of the archive)"`}},
		"another version":  {tarOf(t, file("xz-2/a", "a\n"), file("xz-2/b", "b")), plain, []string{"members: 0 added, 0 missing, 0 changed", "the top directory is named xz-2/ instead of xz/"}},
		"a hostile name":   {tarOf(t, a, b, file("xz/\x1b[2J\n\u202e", "")), plain, []string{added, `added: "xz/\x1b[2J\n\u202e"`}},
		"our build file": {
			plain, tarOf(t, a, b, file("xz/"+project.FileName, "")),
			[]string{"members: 0 added, 1 missing, 0 changed", "missing: xz/.reprosign.yaml (reprosign's build file, which a release from before you added it lacks)"},
		},
		"a zip file":       {zipOf(t, later, b), zipOf(t, a), []string{added, "added: xz/b", "members also differ in times"}},
		"a Debian package": {debOf(t, file("./postinst", "\x00"), a), debOf(t, file("./postinst", ""), a), []string{changed, "changed: control/postinst (content)"}},
	} {
		if diff := cmp.Diff(c.want, describe(t, c.file, c.reference)); diff != "" {
			t.Errorf("%s: -want +got:\n%s", name, diff)
		}
	}
}

func TestWhatCannotBeReadIsNotCalledAlike(t *testing.T) {
	t.Parallel()
	a := file("a", strings.Repeat("a", 2000))
	var longNames []entry
	for range 65 {
		longNames = append(longNames, file(strings.Repeat("n", 1<<20-100), ""))
	}
	for why, data := range map[string][]byte{
		"not a zip file":    []byte("a text"),
		"or a tar archive":  nil,
		"unexpected EOF":    tarOf(t, a, a)[:4000],
		"damaged ar":        debOf(t, a, a)[:100],
		"more than 64 MiB":  tarOf(t, longNames...),
		"not a valid zip f": zipOf(t, a)[:100],
	} {
		if got := describe(t, data, tarOf(t, a))[0]; !strings.Contains(got, why) {
			t.Errorf("got %q, want %q in it", got, why)
		}
	}
}

func FuzzLinesHaveNoControlCharacters(f *testing.F) {
	a := file("a/\x1b", "a")
	reference := tarOf(f, file("a/b", "b"))
	for _, seed := range [][]byte{tarOf(f, a), tarOf(f, file("a/b", "\x1b[2J\r\n")), gzipped(f, tarOf(f, a)), zipOf(f, a), debOf(f, a, a)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, line := range describe(t, data, reference) {
			if strings.ContainsFunc(line, func(r rune) bool { return r < ' ' }) {
				t.Errorf("line %q", line)
			}
		}
	})
}
