package backend

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/reprosign/reprosign/attest"
)

var hostPackages = &dpkgDatabase{dir: "/var/lib/dpkg"}

// dpkgDatabase caches the digest of the installed packages until dpkg's database changes.
// Querying dpkg takes longer than a small build.
type dpkgDatabase struct {
	dir string

	mu         sync.Mutex
	statusFile fs.FileInfo // the status file at the time when known was computed
	cached     string
}

// digest returns "dpkg-sha256:" followed by the digest of the sorted list of installed
// packages and their versions. It returns "" on systems without dpkg.
func (d *dpkgDatabase) digest(ctx context.Context) (string, error) {
	const query = "/usr/bin/dpkg-query"
	if _, err := os.Stat(query); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	// dpkg journals changes in the directory "updates", and replaces the file "status" when
	// it finishes.
	updates, _ := os.ReadDir(filepath.Join(d.dir, "updates"))
	status, err := os.Stat(filepath.Join(d.dir, "status"))
	if err == nil && len(updates) == 0 && os.SameFile(status, d.statusFile) && status.ModTime().Equal(d.statusFile.ModTime()) {
		return d.cached, nil
	}
	list, err := runOnHost(ctx, query, "--admindir", d.dir, "-W", "-f", "${binary:Package} ${Version} ${db:Status-Abbrev}\n")
	if err != nil {
		return "", err
	}
	d.statusFile = status
	d.cached = "dpkg-sha256:" + attest.SHA256([]byte(list)).String()
	return d.cached, nil
}
