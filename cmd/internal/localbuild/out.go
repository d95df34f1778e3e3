package localbuild

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/durable"
	"github.com/reprosign/reprosign/internal/failure"
)

// checkOut refuses what cannot become the directory for the files, before the time for two builds is spent.
func checkOut(dir string) error {
	if _, err := os.ReadDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return failure.Usagef("--out: %w", err)
	}
	return nil
}

// export copies files to Options.Out, and replaces those of the same names.
func (m *machine) export(files attest.Artifacts, from string) error {
	if m.Out == "" {
		return nil
	}
	if err := os.MkdirAll(m.Out, 0o777); err != nil { //nolint:gosec // the user's umask decides
		return fmt.Errorf("--out: %w", err)
	}
	for _, a := range files {
		if err := exportFile(a, from, m.Out); err != nil {
			return fmt.Errorf("--out: %w", err)
		}
	}
	entries, err := os.ReadDir(m.Out)
	other := slices.IndexFunc(entries, func(e fs.DirEntry) bool {
		return !slices.ContainsFunc(files, func(a attest.Artifact) bool { return a.Name == e.Name() })
	})
	if other >= 0 {
		m.Progress.Warnf("%s also has files that this build did not make, such as %s: remove them before you use it for --claim", m.Out, entries[other].Name())
	}
	return err
}

func exportFile(a attest.Artifact, from, to string) error {
	f, err := os.Open(filepath.Join(from, a.Name))
	if err != nil {
		return err
	}
	defer f.Close()
	mode := fs.FileMode(0o644)
	if a.Kind == packaging.Executable {
		mode = 0o755
	}
	return durable.Copy(filepath.Join(to, a.Name), f, mode)
}
