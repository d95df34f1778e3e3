package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Overlay returns a line for [Machine].Mounts that mounts a writable overlay on the system
// directory dir, with layers on top of its content. Unlike with [ScratchSystem], the
// changes persist from shell to shell.
func Overlay(t *testing.T, dir string, layers ...string) string {
	t.Helper()
	changes := MemoryDir(t)
	testkit.Check(t, os.Mkdir(filepath.Join(changes, "upper"), 0o755), os.Mkdir(filepath.Join(changes, "work"), 0o755))
	return fmt.Sprintf("mount -t overlay none -o lowerdir=%s,upperdir=%s/upper,workdir=%[2]s/work %s\n", strings.Join(append(layers, dir), ":"), changes, dir)
}

// MemoryDir returns a temporary directory on a tmpfs. Not every file system can be the
// upper layer of an overlay.
func MemoryDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	testkit.Check(t, syscall.Mount("none", dir, "tmpfs", 0, ""))
	t.Cleanup(func() { testkit.Check(t, os.NewSyscallError("umount", syscall.Unmount(dir, syscall.MNT_DETACH))) })
	return dir
}

// NoPackages holds lines for [Machine].Mounts that give the machine its own empty dpkg
// database. With an [Overlay], dpkg would see packages that are installed on the real
// system during the test.
const NoPackages = `mkdir -p /srv/dpkg/info /srv/dpkg/updates
: >>/srv/dpkg/status
mount --bind /srv/dpkg /var/lib/dpkg
`
