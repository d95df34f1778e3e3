package hsmbackup

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// framed returns a backup of a known version with some entries.
func framed(version byte, entries int) []byte {
	fields := strings.Repeat("\x00\x00\x05field", formats[version].metadataFields+entries)
	return []byte(header + string(rune(version)) + fields + formats[version].end)
}

func example() Backup {
	made := time.Date(2031, 7, 4, 9, 15, 0, 0, time.UTC)
	return Backup{Description{Time: made, URL: "https://hsm.example.org", Keys: []string{"stable"}}, framed(1, 2)}
}

func store(t *testing.T, d Dir, b Backup, afterChange bool, keep int) Stored {
	t.Helper()
	s, err := d.Store(t.Context(), b, afterChange, keep)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func put(t *testing.T, file string, data []byte) {
	t.Helper()
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestTheNewestBackupIsTheLastOneAlsoAfterTheClockWasSetBack(t *testing.T) {
	d, b := Dir(filepath.Join(t.TempDir(), "backups")), example()
	if _, err := d.Newest(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a backup: %v", err)
	}
	store(t, d, b, false, 0)
	b.Time = b.Time.AddDate(-1, 0, 0)
	last := store(t, d, b, true, 0)
	put(t, filepath.Join(string(d), "000003-20310704T091500Z.bkp.new"), nil)
	if newest, err := d.Newest(); err != nil || newest != last {
		t.Errorf("got %v, %v, expected %v", newest, err, last)
	}
	read, err := Read(last.File)
	if diff := cmp.Diff(b, read); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
}

func TestDailyBackupsDisplaceNoBackupOfAChangeAndNoOtherFile(t *testing.T) {
	d := Dir(t.TempDir())
	store(t, d, example(), true, 2)
	for _, name := range []string{"mine.bkp", "000002-20310704T091500Z.json", "000002-20310704T091500Z.bkp.new"} {
		put(t, filepath.Join(string(d), name), nil)
	}
	var together sync.WaitGroup
	for range 4 {
		together.Go(func() {
			if _, err := d.Store(t.Context(), example(), false, 2); err != nil {
				t.Error(err)
			}
		})
	}
	together.Wait()
	expected := []string{
		"000001-20310704T091500Z-change.bkp", "000001-20310704T091500Z-change.json",
		"000005-20310704T091500Z.bkp", "000005-20310704T091500Z.json", "000006-20310704T091500Z.bkp", "000006-20310704T091500Z.json", "mine.bkp",
	}
	if got, err := fs.Glob(os.DirFS(string(d)), "*"); err != nil || !slices.Equal(got, expected) {
		t.Errorf("got %q, %v, expected %q", got, err, expected)
	}
}

func TestAnIncompleteBackupIsNotStoredAndDisplacesNone(t *testing.T) {
	d, b := Dir(t.TempDir()), example()
	good := store(t, d, b, false, 1)
	whole := b.Data
	for size := range len(whole) {
		b.Data = whole[:size]
		if _, err := d.Store(t.Context(), b, false, 1); !errors.Is(err, errDamaged) {
			t.Fatalf("%d of %d bytes: %v", size, len(whole), err)
		}
	}
	if newest, err := d.Newest(); err != nil || newest != good {
		t.Errorf("got %v, %v, expected %v", newest, err, good)
	}
}

func TestADamagedBackupIsNotRead(t *testing.T) {
	old := example()
	old.Data = framed(0, 2)
	for name, test := range map[string]struct {
		data        []byte
		description string // empty leaves it, and "none" deletes it
		expected    string // empty if it is read
	}{
		"of another tool":         {old.Data, "none", ""},
		"of an unknown version":   {[]byte(header + "\x02anything"), "none", ""},
		"without its last entry":  {framed(0, 1), "", "SHA-256"},
		"with a changed byte":     {bytes.Replace(old.Data, []byte("field"), []byte("yield"), 1), "", "SHA-256"},
		"cut inside an entry":     {old.Data[:len(old.Data)-1], "none", "field 5 is incomplete"},
		"without entries":         {framed(1, 0), "none", "no content"},
		"with more after its end": {append(framed(1, 1), '\n'), "none", "mark at its end"},
		"of the installation":     {[]byte("age-encryption.org/v1\n"), "none", "not a backup of a NetHSM"},
		"with half a description": {old.Data, `{"schema":`, "reading the description"},
		"of a newer reprosign":    {old.Data, `{"schema":"reprosign/hsm-backup/v2"}`, "expected " + schema},
	} {
		file := store(t, Dir(t.TempDir()), old, false, 0).File
		put(t, file, test.data)
		if test.description == "none" {
			if err := os.Remove(descriptionPath(file)); err != nil {
				t.Fatal(err)
			}
		} else if test.description != "" {
			put(t, descriptionPath(file), []byte(test.description))
		}
		_, err := Read(file)
		if (err == nil) != (test.expected == "") || err != nil && (!strings.Contains(err.Error(), test.expected) || failure.StatusOf(err) != failure.Usage) {
			t.Errorf("%s: got %v, expected %q", name, err, test.expected)
		}
	}
}

func FuzzACompleteBackupIsIncompleteWithoutItsLastByte(f *testing.F) {
	f.Add(framed(0, 1))
	f.Add(framed(1, 2))
	f.Fuzz(func(t *testing.T, data []byte) {
		if checkComplete(data) == nil && int(data[len(header)]) < len(formats) && checkComplete(data[:len(data)-1]) == nil {
			t.Error("both are complete")
		}
	})
}
