package installcheck

import (
	"os"
	"path/filepath"
)

// MakeScratchDir makes a temporary directory that only its owner can read. Like apt, it uses /tmp if TMPDIR
// does not work.
func MakeScratchDir() (string, error) {
	const prefix = OwnPackage + "-"
	if filepath.IsAbs(os.TempDir()) {
		dir, err := os.MkdirTemp("", prefix)
		if err == nil {
			return dir, nil
		}
	}
	return os.MkdirTemp("/tmp", prefix)
}
