package localbuild

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// checkOut returns a usage error if dir, the value of --out, exists but is not a readable
// directory. Checking this early avoids wasting two builds.
func checkOut(dir string) error {
	if _, err := os.ReadDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return failure.Usagef("--out: %w", err)
	}
	return nil
}

// dottedNumber matches a part of a typical version number, such as "1.2".
var dottedNumber = regexp.MustCompile(`\d\.\d`)

// warnOfNames warns about file names that GitHub would change in a release's assets. It
// also warns about the first plain file or executable whose name has a different version,
// or would collide with the next release because it lacks the version.
func (m *machine) warnOfNames(files attest.Artifacts, job backend.Job) {
	submit.WarnOfRenamedAssets(m.Progress, job.Recipe, files)
	q := attest.Request{Source: job.Source, Version: job.Version, Architecture: job.Architecture, Recipe: job.Recipe}
	versionedName := regexp.MustCompile(`\A` + regexp.QuoteMeta(job.Source) + `[-_]v?\d+\.\d`)
	for _, a := range files {
		// The cases without a body are names that need no warning.
		switch {
		case a.Kind != packaging.File && a.Kind != packaging.Executable: // its metadata was compared with the version
		case strings.Contains(a.Name, strings.TrimPrefix(job.Version, "v")):
		case strings.Contains(strings.ReplaceAll(a.Name, "~", "-"), job.Version): // a tag cannot have the ~ of a pre-release
		case job.Version == noVersion && dottedNumber.MatchString(a.Name): // an untagged project may know its version
		case versionedName.MatchString(a.Name):
			m.Progress.Warnf("%s has a name with a version other than %s; check the version in the project's files", a.Name, job.Version)
			return
		// Decided returns the name that the log records. If it adds no version, the next
		// release would use the same name.
		case artifactname.Decided(q, a.Name, a.Kind) == a.Name:
			m.Progress.Warnf("the name %s lacks the version, so the next release cannot sign other content under it; put $REPROSIGN_VERSION into the name", a.Name)
			return
		}
	}
}

// export copies files from srcDir to Options.Out, if that is set, and replaces
// existing files that have the same names.
func (m *machine) export(files attest.Artifacts, srcDir string) error {
	if m.Out == "" {
		return nil
	}
	if err := os.MkdirAll(m.Out, 0o777); err != nil { // the user's umask decides
		return fmt.Errorf("--out: %w", err)
	}
	for _, a := range files {
		path := filepath.Join(m.Out, a.Name)
		before, readErr := userfile.Digest(path)
		if err := exportFile(a, srcDir, m.Out); err != nil {
			return fmt.Errorf("--out: %w", err)
		}
		if readErr == nil && before != a.SHA256 {
			m.Progress.Warnf("replaced %s, which had other content", path)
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
