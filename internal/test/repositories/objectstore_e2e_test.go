//go:build e2e

package repositories_test

import (
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EObjectStoreScriptFindsReprosignAndNeedsNoConfiguration(t *testing.T) {
	t.Parallel()
	w := &harness.Workspace{Dir: t.TempDir(), Environ: []string{"RCLONE_CONFIG=/dev/null", "REPROSIGN_CONFIG=/missing"}}
	harness.BuildCommand(t, filepath.Join(w.Dir, "usr/bin"))
	w.Write(t, "store/core.db", "1\n")
	w.Run(t, 0, "sh", "-ec", `install -D "$0" usr/lib/reprosign/object-store
		install -D "$0" copy/object-store
		install -D /bin/false older/reprosign
		ln -s usr/lib lib
		mkdir tools
		ln -s "$(command -v readlink)" "$(command -v rclone)" tools`, testkit.Path("deploy/hooks/object-store"))

	for dir, call := range map[string]string{
		"by-path":        "PATH=$PWD/tools usr/lib/reprosign/object-store",
		"through-link":   "PATH=$PWD/tools lib/reprosign/object-store",
		"by-name":        "PATH=$PWD/tools:$PWD/usr/lib/reprosign object-store",
		"beside-another": "PATH=$PWD/tools:$PWD/older usr/lib/reprosign/object-store",
		"-as-a-copy":     "PATH=$PWD/tools:$PWD/usr/bin copy/object-store",
	} {
		w.Run(t, 0, "sh", "-ec", call+" download store "+dir+"; cmp store/core.db ./"+dir+"/core.db")
	}
	harness.Expect(t, w.Run(t, 1, "sh", "-c", "PATH=$PWD/tools copy/object-store download store new"), "add the directory of reprosign to PATH")
	harness.Expect(t, w.Run(t, 1, "sh", "-c", "lib/reprosign/object-store download git+url new"), "names no branch")
	harness.Expect(t, w.Run(t, 2, "sh", "-c", "lib/reprosign/object-store sync store new"), "usage:")
}
