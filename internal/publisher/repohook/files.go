package repohook

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/internal/base/durable"
)

// Endings of the files that a [Signer] writes beside a database.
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

// The umask decides who else may write.
const (
	directoryMode = 0o777
	fileMode      = 0o666
)

// exists reports whether a path leads to a file or a directory.
func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// unlessMissing drops the error that a file does not exist.
func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func readAtMost(path string, size int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, size))
}

// copyFile copies a file with its time, and makes the directory for it.
func copyFile(from, to string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), directoryMode); err != nil {
		return err
	}
	if err := durable.Copy(to, f, fileMode); err != nil {
		return err
	}
	return os.Chtimes(to, time.Time{}, info.ModTime())
}

// linkFile is copyFile for a file that nobody changes. It makes a hard link where it can.
func linkFile(from, to string) error {
	from, err := filepath.EvalSymlinks(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), directoryMode); err != nil {
		return err
	}
	if os.Link(from, to) != nil { // another file system, another owner, or the name is taken
		return copyFile(from, to)
	}
	return durable.SyncDirectory(filepath.Dir(to))
}

// sameContent reports whether both files can be read and are equal.
func sameContent(a, b string) bool {
	var digests [2][sha256.Size]byte
	for i, path := range []string{a, b} {
		f, err := os.Open(path)
		if err != nil {
			return false
		}
		h := sha256.New()
		_, err = io.Copy(h, f)
		if errors.Join(err, f.Close()) != nil {
			return false
		}
		h.Sum(digests[i][:0])
	}
	return digests[0] == digests[1]
}

// walk calls visit for everything below a directory, with the path relative to it. A directory
// that does not exist is empty. The directory itself may be a symbolic link.
func walk(dir string, visit func(name string, e fs.DirEntry) error) error {
	return fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if name == "." {
			return unlessMissing(err)
		}
		if err != nil {
			return err
		}
		return visit(name, e)
	})
}

// touch gives those files that exist a time, and lets the web server read them whatever the umask
// is. It leaves alone what is right already: the file may be another user's.
func touch(at time.Time, paths ...string) error {
	const readable = 0o444
	for _, path := range paths {
		info, err := os.Stat(path)
		if err == nil && !info.ModTime().Equal(at) {
			err = os.Chtimes(path, time.Time{}, at)
		}
		if err == nil && info.Mode()&readable != readable {
			err = os.Chmod(path, info.Mode()|readable)
		}
		if unlessMissing(err) != nil {
			return err
		}
	}
	return nil
}
