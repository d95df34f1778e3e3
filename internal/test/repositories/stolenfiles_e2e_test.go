//go:build e2e

package repositories_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// The test of the page about stolen keys covers apt, keep_exempted, and a thief who uses the honest copy
// of the repository.
func TestE2EAPacmanRepositoryGoesOnAfterAThiefHasPublishedFromAnotherCopy(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	tool := repoTool{format: policy.IndexPacman, refused: 3, start: startPublish, command: publishCommand}
	l := newRepoFixture(t, tool, programs, func(p *policy.Policy) { p.Suites[0].Indexes[0].ExemptNames = true })
	l.random = rand.New(rand.NewPCG(1, 1))
	now := attest.At(time.Now())
	l.submitAndAwait(bus.WithdrawRequest{Approval: l.ExemptNames(t, now, now.Add(time.Hour), "kernel")})
	good, thiefs := l.packed("kernel", 1), l.packed("kernel", 9)
	l.wantPublished(good)
	l.Run(t, 0, "cp", "-a", "www", "thief")
	l.Run(t, 0, "./sign", "thief", thiefs.path)

	digest := attest.SHA256(l.read(thiefs.path)).String()
	listed := l.Run(t, 0, "reprosign", "list", "--rests-on", l.Publisher.Name())
	harness.Expect(t, listed, "file "+thiefs.path+" of index main (stable)  "+digest)
	l.Run(t, 0, "reprosign", "withdraw", digest, "--reason", "stolen key", "--as", "admin", "--key", "alice.pem")
	l.wantNotPublished(l.rebuilt("hello", 1), "--supersede")

	l.exemptBetween(now, now.Add(time.Hour), good)
	l.Run(t, 0, "./sign", "www", "--supersede")
	l.wantPublished(l.packed("kernel", 2))
	l.wantClientMatchesModel()
}
