package backup

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"
)

const plainManifest = `{"schema":"reprosign/backup/v1"}`

// archiveOf returns an archive with empty files, and a manifest at the end.
func archiveOf(t testing.TB, manifest string, headers ...tar.Header) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, h := range append(headers, tar.Header{Name: manifestName, Size: int64(len(manifest))}) {
		if err := w.WriteHeader(&h); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := io.WriteString(w, manifest); errors.Join(err, w.Close()) != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func skim(data []byte, file func(entry) error) error {
	_, err := readArchive(bytes.NewReader(data), func(io.Reader) error { return nil }, file)
	return err
}

func TestAnArchiveCannotReachOtherFiles(t *testing.T) {
	t.Parallel()
	if err := skim(archiveOf(t, plainManifest, tar.Header{Name: "settings/policy.json"}), func(entry) error { return nil }); err != nil {
		t.Fatal(err)
	}
	for _, h := range []tar.Header{
		{Name: "/etc/passwd"},
		{Name: "settings/../../x"},
		{Name: "settings//x"},
		{Name: "settings/."},
		{Name: "units/x.service"},
		{Name: "settings/state/coordinator/blocked.txt"},
		{Name: "settings/" + workDir + "/" + ticketName},
		{Name: "settings/" + strings.Repeat("x", maxName)},
		{Name: pieceName(1)},
		{Name: "settings/link", Typeflag: tar.TypeSymlink, Linkname: "/etc"},
		{Name: "settings/link", Typeflag: tar.TypeLink, Linkname: "/etc/passwd"},
		{Name: "settings/device", Typeflag: tar.TypeChar},
	} {
		err := skim(archiveOf(t, plainManifest, h), func(e entry) error { return nil })
		if !errors.Is(err, errDamaged) {
			t.Errorf("%.40s: %v", h.Name, err)
		}
	}
}

func TestADumpOfAnyLengthIsReadAsItWasWritten(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, pieceSize, pieceSize + 1} {
		var out, got bytes.Buffer
		dump := bytes.Repeat([]byte{'x'}, size)
		w := &pieceWriter{archiveWriter: archiveWriter{tar: tar.NewWriter(&out)}}
		_, err := io.Copy(w, io.LimitReader(bytes.NewReader(dump), int64(size)))
		if err := errors.Join(err, w.flush(), w.finish(manifest{Schema: schema, Postgres: 15})); err != nil {
			t.Fatal(err)
		}
		_, err = readArchive(&out, func(r io.Reader) error { _, err := io.Copy(&got, r); return err }, nil)
		if err != nil || !bytes.Equal(got.Bytes(), dump) {
			t.Errorf("%d bytes: got %d, %v", size, got.Len(), err)
		}
	}
}

func FuzzReadArchive(f *testing.F) {
	f.Add(archiveOf(f, plainManifest, tar.Header{Name: "spool/a/vote.json"}))
	f.Add(archiveOf(f, `{"schema":"reprosign/backup/v1","postgres":15,"policies":[null,{}]}`, tar.Header{Name: pieceName(0)}, tar.Header{Name: pieceName(1)}))
	f.Fuzz(func(t *testing.T, data []byte) {
		left := int64(len(data))
		read := func(r io.Reader) error {
			n, err := io.Copy(io.Discard, io.LimitReader(r, left+1))
			left -= n
			if left < 0 {
				t.Fatal("the archive yields more bytes than it has")
			}
			return err
		}
		m, err := readArchive(bytes.NewReader(data), read, func(e entry) error {
			if !filepath.IsLocal(e.path) || e.area == settingsArea && isOmittedSetting(filepath.Clean(e.path)) {
				t.Fatalf("file %q in %s", e.path, e.area)
			}
			return read(e.content)
		})
		if err == nil {
			_, _ = chainOf(m.Policies)
		}
	})
}
