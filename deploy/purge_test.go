package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestRemovingThePackageKeepsTheLogThePromisesAndTheKeys(t *testing.T) {
	testkit.Require(t, testkit.Root)
	kept := []string{
		"etc/reprosign/private/signer/statement.pem",
		"var/lib/reprosign-coordinator/postgresql/data/PG_VERSION",
		"var/lib/reprosign-signer/promises.jsonl",
		"var/lib/reprosign-softhsm/keys.json",
		"var/lib/reprosign-witness/state",
		"var/lib/reprosign-monitor/state",
		"var/lib/reprosign-rebuilder/1/spool/vote",
		"var/lib/reprosign-rebuilders/example/spool/vote",
	}
	const cached = "var/lib/reprosign-rebuilder/1/cache/file"
	// dpkg passes a word, rpm the number of remaining versions, and pacman the version.
	for _, argument := range []string{"purge", "remove", "0", "0.1.0-1"} {
		root := t.TempDir()
		for _, name := range append(kept, cached) {
			testkit.Check(t, os.MkdirAll(filepath.Join(root, filepath.Dir(name)), 0o755))
			testkit.Check(t, os.WriteFile(filepath.Join(root, name), nil, 0o600))
		}
		out, err := exec.CommandContext(t.Context(), "bwrap", "--ro-bind", "/", "/", "--dev", "/dev", "--tmpfs", "/run",
			"--bind", filepath.Join(root, "etc"), "/etc", "--bind", filepath.Join(root, "var/lib"), "/var/lib",
			"sh", "-c", read(t, "package", "postremove.sh"), "postremove", argument).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", argument, err, out)
		}
		for _, name := range kept {
			if !osfile.Exists(filepath.Join(root, name)) {
				t.Errorf("%s has deleted %s", argument, name)
			}
		}
		if isKept := osfile.Exists(filepath.Join(root, cached)); isKept == (argument == "purge") {
			t.Errorf("%s: the cache is kept: %v", argument, isKept)
		}
	}
}
