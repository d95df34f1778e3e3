//go:build long

package repositories_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongPacmanToolsContinueACopyWithoutLinks(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"publish", "hook"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newKeyChange(t, policy.IndexPacman)
			w := &harness.Workspace{Dir: t.TempDir(), Environ: append(os.Environ(), "LC_ALL=C")}
			pacmanTools[name](t, k, w, k.signedPackage(t, w, "a", "1-1"))
			k.dir = copyOf(t, k.dir, followLinks)
			pacmanTools[name](t, k, w, k.signedPackage(t, w, "b", "2-1"))
			k.dir = copyOf(t, k.dir, servedOnly)
			pacmanTools[name](t, k, w)
			wantListed(t, filepath.Join(k.dir, "main.db"), "a 1-1", "b 2-1")
			wantPacman(t, k.dir, "a", k.IndexCertificate, k.Certificate)
		})
	}
}
