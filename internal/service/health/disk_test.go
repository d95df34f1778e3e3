package health

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestADiskWithoutSpaceOrInodesStopsSigning(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		disk unix.Statfs_t
		want Level
	}{
		"plenty":              {unix.Statfs_t{Blocks: 1 << 20, Bavail: 1 << 18, Files: 9, Ffree: 1}, OK},
		"little":              {unix.Statfs_t{Blocks: 1 << 20, Bavail: 1<<18 - 1}, Warning},
		"free only for root":  {unix.Statfs_t{Blocks: 1 << 20, Bfree: 1 << 18}, Stopped},
		"no inodes":           {unix.Statfs_t{Blocks: 1 << 20, Bavail: 1 << 18, Files: 9}, Stopped},
		"does not count them": {unix.Statfs_t{}, OK},
	} {
		test.disk.Bsize = 4096
		if f := ofDisk(DatabaseDisk, "/srv", test.disk); f.Level != test.want {
			t.Errorf("%s: %+v, want %s", name, f, test.want)
		}
	}
}

func TestADirectoryThatDoesNotExistYetIsOnItsParentsDisk(t *testing.T) {
	t.Parallel()
	if f := OfDisk(SignerDisk, filepath.Join(t.TempDir(), "state", "signer")); f.Level == Problem {
		t.Errorf("got %+v", f)
	}
}
