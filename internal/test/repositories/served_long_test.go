//go:build e2e && long

package repositories_test

import (
	"math/rand/v2"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongEveryToolServesEvidenceBelowTheBaseURL(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildCommand(t, programs)
	indexes := map[policy.IndexFormat]string{policy.IndexApt: "www/dists/stable/Release", policy.IndexPacman: "www/main.db"}
	for _, tool := range lifeTools {
		t.Run(tool.name, func(t *testing.T) {
			l := newLife(t, tool, programs)
			l.random = rand.New(rand.NewPCG(1, 1))
			f := &packageFile{name: "hello"}
			l.pack(f)
			l.rebuild(f)
			l.Run(t, 0, append([]string{"env"}, tool.command(l, edit{add: f})...)...)
			s := servedSuite{publishing: &publishing{dir: l.in("www")}, t: t}
			s.verified(attest.SHA256(l.read(f.path)))
			s.verified(attest.SHA256(l.read(indexes[tool.format])))
		})
	}
}
