package dashboard_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
)

func TestTwoResultsOfAnOperatorAreShownWithoutBlamingOneRebuilder(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	agreed := build(t, "x", "hello.deb")
	release := h.signed("1.0", agreed, func(id attest.Digest) {
		h.vote(id, 3, agreed)
		h.vote(id, 3, build(t, "other", "hello.deb"))
	})
	wantText(t, h.page("/"), "hello 1.0 (amd64) was accepted, but operator-4 built different files.")
	wantText(t, h.page("/releases/"+release.ID.String()), "two results from its operator, not counted")
}
