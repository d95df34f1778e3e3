package setup

import (
	"errors"
	"net/url"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/durable"
)

// maxLogFile is the size in bytes at which a [LogFile] is rotated.
const maxLogFile = 16 << 20

// LogFile is the path of a log that only its owner can read. A full log is renamed to PATH.1, which
// replaces the log before it.
type LogFile string

// LogOf returns where reprosign run keeps the log of a process when it runs at a terminal.
func LogOf(dir, name string) LogFile {
	return LogFile(filepath.Join(lockDir(dir), url.PathEscape(name)+".log"))
}

// Write implements io.Writer. It opens the file each time, so an operator may move or delete it.
func (l LogFile) Write(data []byte) (int, error) {
	path := string(l)
	if info, err := os.Stat(path); err == nil && info.Size() >= maxLogFile {
		if err := os.Rename(path, path+".1"); err != nil {
			return 0, err
		}
	}
	// TryLock opens the file for appending, and creates it if it is missing.
	f, err := durable.TryLock(path, private)
	if err != nil {
		return 0, err
	}
	n, err := f.Write(data)
	return n, errors.Join(err, f.Close())
}
