package localbuild

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/lockfile"
	"github.com/reprosign/reprosign/internal/source/project"
)

// uncommitted holds the contents of the uncommitted files that a build uses, keyed by their
// paths relative to the root of the checkout.
type uncommitted map[string][]byte

// readUncommitted compares the checkout's build file (.reprosign.yaml) and the lock files
// named in it with commit, and returns the files that differ. buildFile is the content of
// the build file. A deleted file and a change of line endings do not count.
func readUncommitted(t gitsource.Target, buildFile []byte, commit fs.FS) (uncommitted, error) {
	changed := uncommitted{}
	compare := func(name string, working []byte) {
		committed, _ := fs.ReadFile(commit, name) // the file may be missing from the commit
		if working != nil && !sameText(working, committed) {
			changed[name] = working
		}
	}
	compare(filepath.Join(t.Subdirectory, project.FileName), buildFile)
	for _, name := range project.LockPaths(buildFile, t.Subdirectory) {
		working, err := workingFile(t.Dir, name, lockfile.MaxText)
		if err != nil {
			return nil, err
		}
		compare(name, working)
	}
	return changed, nil
}

// workingFile reads the file name, of at most limit bytes, from the working tree in dir. It
// returns nil and no error if the file does not exist, so a deleted file counts as
// unchanged.
func workingFile(dir, name string, limit int64) ([]byte, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	// Stat through root first, because the repository may be untrusted and contain a
	// symlink to one of the user's files.
	switch _, err := root.Stat(name); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, failure.Usagef("%s is unreadable, or a link that leaves the checkout: %w", name, err)
	}
	return userfile.ReadFile(filepath.Join(dir, name), limit)
}

// sameText reports whether a and b are equal apart from line endings, which Git may convert
// in a checkout.
func sameText(a, b []byte) bool {
	unix := func(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")) }
	return bytes.Equal(unix(a), unix(b))
}

func (u uncommitted) names() []string { return slices.Sorted(maps.Keys(u)) }

func (u uncommitted) warning() string {
	verb := " is not committed: it is"
	if len(u) > 1 {
		verb = " are not committed: they are"
	}
	return words.And(u.names()) + verb + " used here, but rebuilders use only what the tag has. No other uncommitted change is built"
}
