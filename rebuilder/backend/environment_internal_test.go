package backend

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheDigestOfTheHostsPackagesFollowsEachUpgrade(t *testing.T) {
	t.Parallel()
	d := &dpkgDatabase{dir: t.TempDir()}
	next := filepath.Join(d.dir, "next")
	testkit.Check(t, os.Mkdir(filepath.Join(d.dir, "updates"), 0o755))
	for version, file := range []string{"status", "status", "updates/0000"} {
		entry := fmt.Appendf(nil, "Package: gcc\nStatus: install ok installed\nArchitecture: all\nVersion: %d\n", version)
		testkit.Check(t, os.WriteFile(next, entry, 0o644), os.Rename(next, filepath.Join(d.dir, file)))
		want := "dpkg-sha256:" + attest.SHA256(fmt.Appendf(nil, "gcc %d ii \n", version)).String()
		for range 2 {
			if got, err := d.digest(t.Context()); err != nil || got != want {
				t.Errorf("version %d in %s: got %s, %v, want %s", version, file, got, err, want)
			}
		}
	}
}
