//go:build e2e

package repoindex_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/repoindex"
)

// withFileList returns the members of a package whose file list has the given lines.
func withFileList(t *testing.T, n int, lines string) []byte {
	t.Helper()
	m := desc(fmt.Sprint("p", n))
	data := archive(t, tar.FormatUSTAR, m, member{strings.TrimSuffix(m.name, "desc") + "files", "%FILES%\n" + lines})
	return data[:len(data)-1024]
}

func TestE2EIndexesThatNeverEndAreRefused(t *testing.T) {
	const mib = 1 << 20
	directory := archive(t, tar.FormatUSTAR, member{"foo-1.0-1/", ""})[:512]
	shortLines, longLines := strings.Repeat("a\n", mib), strings.Repeat(strings.Repeat("a", 4095)+"\n", 1024)
	comment := []byte(edited(t, entry("foo", 1), "Size", "X: "+strings.Repeat("x", 500_000)+"\nSize"))
	for want, err := range map[string]error{
		"without its file lists": endlessDatabase(repeated(directory, repoindex.MaxDatabase+mib)),
		"33554432 lines":         endlessDatabase(&endless{next: func(n int) []byte { return withFileList(t, n, shortLines) }, limit: 70 * mib}),
		"bytes of file lists":    endlessDatabase(&endless{next: func(n int) []byte { return withFileList(t, n, longLines) }, limit: 2060 * mib}),
		"2097152 entries":        endlessList(repeated([]byte(entry("a", 1)[:11]+entry("a", 1)[strings.Index(entry("a", 1), "SHA256"):]), 200*mib)),
		"1048576 files":          endlessList(&endless{next: func(n int) []byte { return []byte(entry(fmt.Sprint(n), 1)) }, limit: 200 * mib}),
		"list has more than":     repoindex.ReadPackages("", repeated(comment, repoindex.MaxList+mib), func(repoindex.Entry) error { return nil }),
	} {
		if !errors.Is(err, repoindex.ErrMalformed) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrMalformed with %q", err, want)
		}
	}
}

// Arch Linux has 600 MB of them.
func TestE2EFileListsAreNotKeptInMemory(t *testing.T) {
	lines := strings.Repeat("usr/share/icons/Papirus/48x48/apps/org.example.Application.svg\n", 160_000)
	var parts []io.Reader
	content := withFileList(t, 0, lines)[3*512:]
	const packages = 60
	for n := range packages {
		parts = append(parts, bytes.NewReader(bytes.Clone(withFileList(t, n, lines)[:3*512])), bytes.NewReader(content))
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	listed := 0
	err := repoindex.ReadPacman(io.MultiReader(parts...), func(e repoindex.Entry) error {
		if e.HasFileList {
			listed++
		}
		return nil
	})
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || listed != packages || allocated > 8<<20 {
		t.Errorf("got %d file lists, %v, with %d bytes of memory", listed, err, allocated)
	}
}
