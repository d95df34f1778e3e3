//go:build e2e

package rebuilder_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EALostVoteIsSentAgainBeforePatienceEnds(t *testing.T) {
	t.Parallel()
	h := newFixture(t, nil)
	p := h.newAgent(t)
	p.Patience = longTimeout + time.Second
	p.start(t)
	lost := h.sendNew(t)
	testkit.Eventually(t, "the lost statement again", func() bool { return len(h.statements(t, lost.release)) >= 2 })
}
