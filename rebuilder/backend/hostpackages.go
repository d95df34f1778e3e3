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

// dpkgDatabase computes a digest of the packages installed on the host, which a rebuilder
// puts into its statements to help explain differing builds. It caches the digest until
// dpkg's database changes, because querying dpkg takes longer than a small build.
type dpkgDatabase struct {
	dir string

	mu         sync.Mutex
	statusFile fs.FileInfo // dpkg's file "status" at the time when cached was computed
	cached     string
}

// digest returns "dpkg-sha256:" followed by the digest of dpkg-query's list of packages,
// with their versions and states. It returns "" on systems without dpkg.
func (d *dpkgDatabase) digest(ctx context.Context) (string, error) {
	const query = "/usr/bin/dpkg-query"
	if _, err := os.Stat(query); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	// dpkg journals changes in the directory "updates", and replaces the file "status" when
	// it finishes. So the cache is valid while that directory is empty or unreadable, and
	// that file is the same.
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
