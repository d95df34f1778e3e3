package harness

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Status is the status of a release, as reported over the bus.
type Status = bus.ReleaseStatus

// RequestTimeout limits the wait for one response, after which the request is retried.
const RequestTimeout = 3 * time.Second

// Await polls the status of release over the bus until ok accepts it, and returns that
// status. what describes the awaited condition in a failure message.
func (h *Installation) Await(t *testing.T, release attest.Digest, what string, ok func(*Status) bool) *Status {
	t.Helper()
	var status *Status
	testkit.Await(t, "release "+what, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), RequestTimeout)
		defer cancel()
		reply, err := h.PublisherConn.Status(ctx, bus.StatusRequest{Release: release})
		if bus.KindOf(err) == bus.KindUnavailable { // a party is being restarted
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
func (h *Installation) AwaitState(t *testing.T, release attest.Digest, state bus.State) *bus.ReleaseStatus {
	t.Helper()
	return h.Await(t, release, string(state), func(s *bus.ReleaseStatus) bool { return s.State == state })
}

// AwaitCounted waits until a receipt confirms that the coordinator has counted v.
func (h *Installation) AwaitCounted(t *testing.T, rebuilder string, v bus.Vote) {
	t.Helper()
	testkit.Eventually(t, "vote of "+rebuilder+" counted", func() bool {
		_, counted, _ := h.Answers(t, rebuilder, v.Envelope.Digest())
		return len(counted) == 1
	})
}

// WantAllSigned waits until all releases are signed, and checks that the device made as
// many signatures as builds has files.
func (h *Installation) WantAllSigned(t *testing.T, releases []attest.Digest, builds []Built) {
	t.Helper()
	files := 0
	for i, release := range releases {
		h.AwaitState(t, release, bus.StateSigned)
		files += len(builds[i].Files)
	}
	if made := h.Device.Made.Load(); made != int64(files) {
		t.Errorf("the device made %d signatures of %d artifacts", made, files)
	}
}
