package submit

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/purl"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// Targets is the result of [ExpandTargets].
type Targets struct {
	List []query.Target
	// Directories holds the arguments that are directories.
	Directories []string
	// Skipped holds the paths of the files in Directories that are not in List, except
	// signatures and evidence.
	Skipped []string
}

// ExpandTargets converts command-line arguments into targets for [Client.Wait]. Besides the
// forms that [query.ParseRelease] accepts, an argument may be:
//
//   - a glob pattern;
//   - a repository index, which stands for the packages that it lists;
//   - a directory, which stands for the packages and programs below it or, if allFiles is
//     true, for all files except signatures and evidence.
func ExpandTargets(args []string, allFiles bool) (Targets, error) {
	var t Targets
	args, err := expandPatterns(args)
	if err != nil {
		return t, err
	}
	for _, arg := range args {
		var more []query.Target
		skippedBefore := len(t.Skipped)
		info, err := os.Stat(arg)
		switch {
		case err == nil && info.IsDir():
			more, err = t.addDirectory(arg, allFiles)
		case err == nil && isIndexName(filepath.Base(arg)):
			more, err = listedIn(arg)
		default:
			more, err = query.ParseReleases([]string{arg})
		}
		if err != nil {
			return t, err
		}
		if len(more) == 0 {
			err = failure.Usagef("%s contains no packages or programs", arg)
			if len(t.Skipped) > skippedBefore {
				err = failure.Advise(err, "--all waits for its other files")
			}
			return t, err
		}
		t.List = append(t.List, more...)
	}
	return t, nil
}

// expandPatterns expands the glob patterns in args. It leaves package URLs alone, because
// their question mark is not a wildcard.
func expandPatterns(args []string) (expanded []string, err error) {
	for _, arg := range args {
		more := []string{arg}
		if !purl.Is(arg) {
			if more, err = userfile.Expand(more); err != nil {
				return nil, err
			}
		}
		expanded = append(expanded, more...)
	}
	return expanded, nil
}

// addDirectory records dir in t, and returns a target for each regular file below it whose
// content is a package or a program. It adds the other files to t.Skipped. If allFiles is
// true, it returns a target for every file, and fails for one that is not regular. In both
// cases it ignores signatures and evidence.
func (t *Targets) addDirectory(dir string, allFiles bool) ([]query.Target, error) {
	t.Directories = append(t.Directories, dir)
	var targets []query.Target
	// The trailing separator makes WalkDir enter dir even if it is a symlink.
	err := filepath.WalkDir(dir+string(filepath.Separator), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || isSidecar(path) {
			return err
		}
		wanted := allFiles
		switch regular := entry.Type().IsRegular(); {
		case allFiles && !regular:
			return failure.Advise(failure.Usagef("%s is not a regular file", path), "remove it, or replace it by a file")
		case !allFiles && regular:
			if wanted, err = isPackageOrProgram(path); err != nil {
				return err
			}
		}
		if !wanted {
			t.Skipped = append(t.Skipped, path)
			return nil
		}
		target, err := query.FileTarget(path)
		target.File = path // FileTarget leaves this unset for paths below /dev, such as /dev/shm.
		targets = append(targets, target)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("looking for packages: %w", err)
	}
	return targets, nil
}

func isPackageOrProgram(path string) (bool, error) {
	f, err := userfile.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	return err == nil && packaging.KindOf(f, info.Size()) != packaging.File, err
}

// isSidecar reports whether path has the name of an evidence file, or of the detached
// signature of an existing file.
func isSidecar(path string) bool {
	if _, isEvidence := verify.ReleaseOfEvidence(filepath.Base(path)); isEvidence {
		return true
	}
	ending := filepath.Ext(path)
	return (ending == verify.ArmoredEnding || ending == verify.BinaryEnding) && osfile.NameExists(strings.TrimSuffix(path, ending))
}

// isIndexName reports whether name is the file name of a repository index in a known
// format.
func isIndexName(name string) bool {
	return slices.ContainsFunc(indexformat.All(), func(f *indexformat.Format) bool { return f.IsFileName(name) })
}

// listedIn returns a target for each distinct package in the repository index at path.
func listedIn(path string) ([]query.Target, error) {
	x, err := signindex.Read(path)
	if err != nil {
		return nil, err
	}
	var targets []query.Target
	known := map[attest.Digest]bool{}
	addTarget := func(e repoindex.Entry) error {
		if !known[e.SHA256] { // several lists may name a file
			known[e.SHA256] = true
			targets = append(targets, query.Target{Given: e.File, Digest: e.SHA256})
		}
		return nil
	}
	if err := x.Packages(addTarget); err != nil {
		return nil, err
	}
	return targets, nil
}
