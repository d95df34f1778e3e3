package installcheck

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// For each index, the machine keeps a copy of the last version that verified. With the copy, the hook need not
// check unchanged lists again, and it can roll back a later version that does not verify.
const (
	copiesDir      = "indexes"
	unfinishedCopy = ".unfinished" // the copy that is being made; no index has this ID
)

var errChanged = failure.Newf(failure.Unavailable, "the package manager replaced it during the check")

// Files returns the sorted names of the index's main file, signature and package lists. It
// leaves out Extras.
func (x *Index) Files() []string {
	names := []string{x.Main, x.Signature}
	for _, l := range x.Lists {
		names = append(names, l.File)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}

// inDir returns a copy of x whose Dir is dir.
func (x *Index) inDir(dir string) *Index {
	moved := *x
	moved.Dir = dir
	return &moved
}

// storedCopy returns the machine's copy of an index. Its files may not exist yet.
func (r *repository) storedCopy(x *Index) *Index {
	return x.inDir(r.path(filepath.Join(copiesDir, x.ID)))
}

// storeCopy copies an index. The new copy replaces the earlier copy only if check accepts it.
func (r *repository) storeCopy(x *Index, check func(copied *Index) error) error {
	copied := x.inDir(r.path(filepath.Join(copiesDir, unfinishedCopy)))
	defer os.RemoveAll(copied.Dir) //nolint:errcheck // the next call deletes it first
	if err := copyIndex(x, copied.Dir); err != nil {
		return asLocal(err)
	}
	if err := check(copied); err != nil {
		return err
	}
	kept := r.storedCopy(x).Dir
	if err := os.RemoveAll(kept); err != nil {
		return asLocal(err)
	}
	return asLocal(os.Rename(copied.Dir, kept))
}

// asLocal marks an error as a problem of this machine, such as a full disk, so that it is not reported as a
// forgery.
func asLocal(err error) error { return failure.New(failure.Unavailable, adviseRoot(err)) }

func copyIndex(x *Index, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	if err := durable.InstallDirectory(to, 0o755); err != nil {
		return err
	}
	return copyFiles(x.Dir, to, x.Files())
}

func copyFiles(from, to string, names []string) error {
	for _, name := range names {
		if err := copyFile(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return nil
}

// copyFile copies a file with its modification time, because package managers send that time to the server
// when they ask for a newer version.
func copyFile(from, to string) error {
	original, err := os.Open(from)
	if err != nil {
		return err
	}
	defer original.Close()
	info, err := original.Stat()
	if err != nil {
		return err
	}
	fill := func(copied *os.File) error {
		_, err := io.Copy(copied, original)
		return err
	}
	copied := durable.File{Path: to, Fill: fill, Mode: 0o644, IgnoreUmask: true}
	if err := copied.Write(); err != nil {
		return err
	}
	return os.Chtimes(to, time.Time{}, info.ModTime())
}

// sameFiles reports whether x has a main file, and copied has the same content for all of
// [Index.Files]. It does not rely on sizes and times, because the server chooses them.
func sameFiles(x, copied *Index) bool {
	for _, name := range x.Files() {
		if !sameContent(filepath.Join(x.Dir, name), filepath.Join(copied.Dir, name)) {
			return false
		}
	}
	return x.Main != ""
}

func sameContent(pathA, pathB string) bool {
	a, err := os.Open(pathA)
	if err != nil {
		return false
	}
	defer a.Close()
	b, err := os.Open(pathB)
	if err != nil {
		return false
	}
	defer b.Close()
	const pieceSize = 256 << 10
	pieceA := make([]byte, pieceSize)
	pieceB := make([]byte, pieceSize)
	for {
		sizeA, errA := io.ReadFull(a, pieceA)
		sizeB, errB := io.ReadFull(b, pieceB)
		if !bytes.Equal(pieceA[:sizeA], pieceB[:sizeB]) {
			return false
		}
		if errA != nil || errB != nil {
			return isEnd(errA) && isEnd(errB)
		}
	}
}

func isEnd(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }

// rollBackIndex removes an index that does not verify from the package manager's directory.
// It restores the last version that verified, if the machine has a usable copy, and reports
// whether it has one.
func (s *survey) rollBackIndex(x *source) (restored bool, err error) {
	earlier, err := x.earlierCopy()
	if err != nil {
		return false, err
	}
	err = s.store.ChangeIndexes(func() error {
		for _, name := range append(x.Files(), x.Extras...) {
			if err := osfile.IgnoreMissing(os.Remove(filepath.Join(x.Dir, name))); err != nil {
				return err
			}
		}
		if earlier == "" {
			return nil
		}
		names, err := namesIn(earlier)
		if err != nil {
			return err
		}
		return copyFiles(earlier, x.Dir, names)
	})
	return earlier != "", adviseRoot(err)
}

// earlierCopy returns the directory with the last version of the index that has verified,
// or "" if there is none. It deletes a copy that equals the refused index.
func (x *source) earlierCopy() (string, error) {
	for _, r := range x.candidates {
		kept := r.storedCopy(x.Index)
		if !osfile.Exists(kept.Dir) {
			continue
		}
		if !sameFiles(x.Index, kept) {
			return kept.Dir, nil
		}
		// The copy itself no longer verifies, for example because the admins have declared a key stolen.
		if err := os.RemoveAll(kept.Dir); err != nil {
			return "", adviseRoot(err)
		}
	}
	return "", nil
}

// namesIn returns the names in a directory, which need not exist.
func namesIn(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, osfile.IgnoreMissing(err)
}
