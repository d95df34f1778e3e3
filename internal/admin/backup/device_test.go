package backup

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestADamagedBackupOfTheHSMIsLeftOutWithAWarning(t *testing.T) {
	t.Parallel()
	const field = 9 // bytes
	for name, cut := range map[string]int{"within a field": 1, "between two fields": field} {
		f, warned := newFixture(t), ""
		f.Warn = func(format string, args ...any) { warned += fmt.Sprintf(format, args...) }
		newest := testkit.Must(f.deviceBackups().Newest()).File
		data := testkit.Must(os.ReadFile(newest))
		put(t, newest, data[:len(data)-cut])
		written := testkit.Must(os.ReadFile(testkit.Must(Write(t.Context(), f.Options)).File))
		var got []string
		err := skim(testkit.Must(io.ReadAll(testkit.Must(age.Decrypt(bytes.NewReader(written), f.identity)))), func(e entry) error {
			if e.area == deviceArea {
				got = append(got, e.path)
			}
			return nil
		})
		if err != nil || len(got) != 2 || !strings.HasPrefix(got[0], "000001-") || !strings.Contains(warned, newest) {
			t.Errorf("%s: got %q, %v and warning %q, expected the backup before and a warning", name, got, err, warned)
		}
	}
}

func TestARestoreWarnsOfADamagedBackupOfTheHSM(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	newest := testkit.Must(f.deviceBackups().Newest())
	for _, cut := range []int{0, 9} {
		file := testkit.Must(os.Create(filepath.Join(t.TempDir(), "backup.age")))
		defer file.Close()
		encrypted := testkit.Must(age.Encrypt(file, f.identity.Recipient()))
		archive := archiveWriter{tar: tar.NewWriter(encrypted), now: newest.Time}
		var err error
		for _, name := range newest.Files() {
			data := testkit.Must(os.ReadFile(name))
			if name == newest.File {
				data = data[:len(data)-cut]
			}
			err = errors.Join(err, archive.file(deviceArea+"/"+filepath.Base(name), private, newest.Time, int64(len(data)), bytes.NewReader(data)))
		}
		if err := errors.Join(err, archive.finish(manifest{Schema: schema, Time: newest.Time}), encrypted.Close()); err != nil {
			t.Fatal(err)
		}
		warned := false
		r := &restore{file: file, identities: []age.Identity{f.identity}}
		r.Note, r.Hint, r.Warn = t.Logf, t.Logf, func(string, ...any) { warned = true }
		if _, err := r.verify(t.Context()); err != nil || warned != (cut > 0) {
			t.Errorf("%d bytes are missing: got error %v, warned: %v", cut, err, warned)
		}
	}
}
