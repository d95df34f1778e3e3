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

// dpkgDatabase remembers what is installed until that changes. Asking dpkg takes longer than a small build.
type dpkgDatabase struct {
	dir string

	mu     sync.Mutex
	status fs.FileInfo // of the file from which known was read
	known  string
}

// digest is "dpkg-sha256:" and the digest of the sorted list of installed packages with versions; it is empty on
// systems without dpkg.
func (d *dpkgDatabase) digest(ctx context.Context) (string, error) {
	const query = "/usr/bin/dpkg-query"
	if _, err := os.Stat(query); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	// dpkg notes changes in the directory updates, and replaces the file status when it ends.
	updates, _ := os.ReadDir(filepath.Join(d.dir, "updates"))
	status, err := os.Stat(filepath.Join(d.dir, "status"))
	if err == nil && len(updates) == 0 && os.SameFile(status, d.status) && status.ModTime().Equal(d.status.ModTime()) {
		return d.known, nil
	}
	list, err := output(ctx, query, "--admindir", d.dir, "-W", "-f", "${binary:Package} ${Version} ${db:Status-Abbrev}\n")
	if err != nil {
		return "", err
	}
	d.status = status
	d.known = "dpkg-sha256:" + attest.SHA256([]byte(list)).String()
	return d.known, nil
}
