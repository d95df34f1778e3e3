package e2e_test

import (
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/signer/key"
)

// errAway is what a device that does not answer gives.
var errAway = fmt.Errorf("device switched off: %w", key.ErrUnavailable)

// several opens releases of n versions and returns them with what is built.
func (h *house) several(t *testing.T, n int) (releases []attest.Digest, builds []built) {
	t.Helper()
	for i := range n {
		version := fmt.Sprintf("%d.0", i+1)
		builds = append(builds, build(t, version, ""))
		releases = append(releases, h.submit(t, h.request(t, version, nil)))
	}
	return releases, builds
}

// wantAllSigned waits until all are signed, and checks that each artifact was signed once.
func (h *house) wantAllSigned(t *testing.T, releases []attest.Digest, builds []built) {
	t.Helper()
	files := 0
	for i, release := range releases {
		h.awaitState(t, release, coordinator.Signed)
		files += len(builds[i].files)
	}
	if made := h.device.made.Load(); made != int64(files) {
		t.Errorf("the device made %d signatures of %d artifacts", made, files)
	}
}

func TestTwoCoordinatorsLoseNothingAndSignNothingTwice(t *testing.T) {
	t.Parallel()
	h := newHouse(t, houseOptions{coordinators: 2})
	releases, builds := h.several(t, 12)
	for _, key := range h.Rebuilders {
		for i, release := range releases {
			h.publish(t, key.Name(), h.statement(t, release, key, builds[i]))
		}
	}
	h.wantAllSigned(t, releases, builds)
}
