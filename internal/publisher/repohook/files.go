package repohook

import (
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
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
		if osfile.IgnoreMissing(err) != nil {
			return err
		}
	}
	return nil
}
