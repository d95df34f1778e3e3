package hook

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
)

// Suffixes of the files that a [Signer] writes beside a database.
const (
	signatureEnding = ".sig"
	evidenceEnding  = ".evidence.json"
)

// The files that a [Signer] writes beside a Release file.
const (
	inRelease       = "InRelease"
	releaseGPG      = "Release.gpg"
	releaseEvidence = inRelease + evidenceEnding
)

// copyFile copies a file that will be served, and preserves its modification time. It
// creates the destination directory.
func copyFile(from, to string) error { return copyLimited(from, to, fs.ModePerm) }

// copyLimited is like copyFile, but gives the copy no permissions beyond limit.
func copyLimited(from, to string, limit fs.FileMode) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := webfile.MakeDirectory(filepath.Dir(to)); err != nil {
		return err
	}
	copied := webfile.File(to, nil)
	copied.Mode &= limit
	copied.Fill = func(w *os.File) error {
		_, err := io.Copy(w, f)
		return err
	}
	if err := copied.Write(); err != nil {
		return err
	}
	return os.Chtimes(to, time.Time{}, info.ModTime())
}

// linkFile is like copyFile for a file that never changes, and makes a hard link if it can.
// Whether it links or copies, a file that others cannot read stays unreadable until it is
// passed to [webfile.Repair].
func linkFile(from, to string) error {
	from, err := filepath.EvalSymlinks(from)
	if err != nil {
		return err
	}
	if err := webfile.MakeDirectory(filepath.Dir(to)); err != nil {
		return err
	}
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	// A link has the owner of the original, and only the owner can repair its mode.
	mayLink := webfile.IsReadable(info) || webfile.IsOwn(info)
	if !mayLink || os.Link(from, to) != nil { // another file system, another owner, or the name is taken
		return copyLimited(from, to, info.Mode().Perm())
	}
	return durable.SyncDirectory(filepath.Dir(to))
}

// sameContent reports whether both files can be read and are equal.
func sameContent(a, b string) bool {
	first, _, errA := osfile.Digest(a)
	second, _, errB := osfile.Digest(b)
	return errA == nil && errB == nil && first == second
}

// walk calls visit for everything below a directory, with the path relative to it. A directory
// that does not exist is empty. The directory itself may be a symbolic link.
func walk(dir string, visit func(name string, e fs.DirEntry) error) error {
	return fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if name == "." {
			return osfile.IgnoreMissing(err)
		}
		if err != nil {
			return err
		}
		return visit(name, e)
	})
}

// touch sets the modification time of each existing file in paths to at. It skips a file
// that already has this time, because that file may belong to another user.
func touch(at time.Time, paths ...string) error {
	for _, path := range paths {
		info, err := os.Stat(path)
		if err == nil && !info.ModTime().Equal(at) {
			err = os.Chtimes(path, time.Time{}, at)
		}
		if osfile.IgnoreMissing(err) != nil {
			return err
		}
	}
	return nil
}
