//go:build e2e

package rebuilder_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EALostVoteIsSentAgainBeforePatienceEnds(t *testing.T) {
	t.Parallel()
	h := newHouse(t, nil)
	p := h.party(t)
	p.Patience = patience + time.Second
	p.start(t)
	lost := h.sent(t)
	testkit.Eventually(t, "the lost statement again", func() bool { return len(h.statements(t, lost.release)) >= 2 })
}
