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

// Overlay returns a line for [Machine].Mounts that lets the machine change a directory of the system,
// with some layers above it. Unlike those in [ScratchSystem], the changes stay from shell to shell.
func Overlay(t *testing.T, dir string, layers ...string) string {
	t.Helper()
	changes := MemoryDir(t)
	testkit.Check(t, os.Mkdir(filepath.Join(changes, "upper"), 0o755), os.Mkdir(filepath.Join(changes, "work"), 0o755))
	return fmt.Sprintf("mount -t overlay none -o lowerdir=%s,upperdir=%s/upper,workdir=%[2]s/work %s\n", strings.Join(append(layers, dir), ":"), changes, dir)
}

// MemoryDir returns a temporary directory in memory. Not every file system can hold an overlay's changes.
func MemoryDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	testkit.Check(t, syscall.Mount("none", dir, "tmpfs", 0, ""))
	t.Cleanup(func() { testkit.Check(t, os.NewSyscallError("umount", syscall.Unmount(dir, syscall.MNT_DETACH))) })
	return dir
}

// NoPackages are lines for [Machine].Mounts that give dpkg an empty database of the machine's own.
// Through an [Overlay], it would see what somebody installs on the real system meanwhile.
const NoPackages = `mkdir -p /srv/dpkg/info /srv/dpkg/updates
: >>/srv/dpkg/status
mount --bind /srv/dpkg /var/lib/dpkg
`
