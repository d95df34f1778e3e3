package apt_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
)

// openFrom returns a function that opens one of files by its digest, as a rebuilder does.
func openFrom(files []archive.File) func(buildenv.File) (io.ReadCloser, error) {
	return func(wanted buildenv.File) (io.ReadCloser, error) {
		for _, f := range files {
			if f.File == wanted {
				return os.Open(f.Path)
			}
		}
		return nil, fmt.Errorf("no file %v", wanted.SHA256)
	}
}

// bothKeyrings returns a file with the certificates of several archives.
func bothKeyrings(t *testing.T, archives ...*apttest.Archive) string {
	t.Helper()
	var all []byte
	for _, a := range archives {
		all = append(all, read(t, a.Keyring)...)
	}
	file := filepath.Join(t.TempDir(), "all.gpg")
	if err := os.WriteFile(file, all, 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

func read(t *testing.T, file string) []byte {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
