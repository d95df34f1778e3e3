package harness

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Status is what the bus tells of a release.
type Status = bus.ReleaseStatus

// RequestTimeout bounds the wait for one answer before asking again.
const RequestTimeout = 3 * time.Second

// Await polls the status of a release, as the bus answers it, until ok.
func (h *Installation) Await(t *testing.T, release attest.Digest, what string, ok func(*Status) bool) *Status {
	t.Helper()
	var status *Status
	testkit.Await(t, "release "+what, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), RequestTimeout)
		defer cancel()
		reply, err := h.PublisherConn.Status(ctx, bus.StatusRequest{Release: release})
		if bus.KindOf(err) == bus.KindUnavailable { // somebody is being restarted
			return err
		}
		testkit.Check(t, err)
		status = reply.Release
		if !ok(status) {
			return fmt.Errorf("its status is %+v", status)
		}
		return nil
	})
	return status
}

// AwaitState waits until a release is in a state.
func (h *Installation) AwaitState(t *testing.T, release attest.Digest, state coordinator.State) *bus.ReleaseStatus {
	t.Helper()
	return h.Await(t, release, string(state), func(s *bus.ReleaseStatus) bool { return s.State == string(state) })
}

// AwaitCounted waits until the coordinator has committed a statement.
func (h *Installation) AwaitCounted(t *testing.T, rebuilder string, v bus.Vote) {
	t.Helper()
	testkit.Eventually(t, "vote of "+rebuilder+" counted", func() bool {
		_, counted, _ := h.Answers(t, rebuilder, v.Envelope.Digest())
		return len(counted) == 1
	})
}

// WantAllSigned waits until all are signed, and checks that each artifact was signed once.
func (h *Installation) WantAllSigned(t *testing.T, releases []attest.Digest, builds []Built) {
	t.Helper()
	files := 0
	for i, release := range releases {
		h.AwaitState(t, release, coordinator.Signed)
		files += len(builds[i].Files)
	}
	if made := h.Device.Made.Load(); made != int64(files) {
		t.Errorf("the device made %d signatures of %d artifacts", made, files)
	}
}
