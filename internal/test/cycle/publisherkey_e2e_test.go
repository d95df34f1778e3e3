//go:build e2e

package cycle_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func replacePublisherKey(t *testing.T, h *harness.Installation) {
	t.Helper()
	adoptPolicy(t, h, func(p *policy.Policy) {
		h.Publisher = evidencetest.Ed25519Key(t, "next", h.Publisher.Name())
		p.Publishers[0].Key = h.Publisher.VerifierKey
	})
}

// wantTaskWithNewKey waits until a request is opened, and wants a task that rebuilders accept.
func wantTaskWithNewKey(t *testing.T, h *harness.Installation, id attest.Digest) {
	t.Helper()
	s := h.Await(t, id, "out of the queue", func(s *harness.Status) bool { return s.State != bus.StateQueued })
	if s.State != bus.StateBuilding {
		t.Fatalf("version %s is %s: %s", s.Version, s.State, s.Reason)
	}
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: s.Release, Task: true})
	testkit.Check(t, err)
	if _, err := attest.OpenRequest(reply.Task.Request, h.Version.PublisherKey); err != nil {
		t.Fatalf("rebuilders refuse the task of version %s: %v", s.Version, err)
	}
}

func TestE2EARequestThatExpiredInTheQueueIsSignedWhenItIsSubmittedWithTheNewKey(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{})
	ids, _ := h.SubmitSeveral(t, window+1)
	replacePublisherKey(t, h)
	h.Await(t, ids[window], "expired", func(s *harness.Status) bool { return s.Final })

	again := h.Submit(t, h.Request(t, "3.0", nil))

	wantTaskWithNewKey(t, h, again)
	finish(t, h, again)
	h.AwaitState(t, again, bus.StateSigned)
}

// replaceKeyWhileQueued replaces the publisher's key, and keeps the queued requests from getting their turn until
// makeRoom is called. The new key ends the open releases, so other releases have to take their room.
func replaceKeyWhileQueued(t *testing.T, h *harness.Installation) (makeRoom func()) {
	t.Helper()
	execute(t, h, `UPDATE reprosign.request_progress SET paused = true WHERE attempts = 0`)
	replacePublisherKey(t, h)
	var open []attest.Digest
	for _, version := range []string{"8.0", "9.0"} {
		open = append(open, h.Submit(t, urgently(h.Request(t, version, nil))))
	}
	execute(t, h, `UPDATE reprosign.request_progress SET paused = false`)
	return func() {
		for _, release := range open {
			finish(t, h, release)
		}
	}
}

func TestE2EAQueuedRequestKeepsItsPlaceWhenItIsSubmittedWithTheNewKey(t *testing.T) {
	t.Parallel()
	h := startFleet(t, harness.Options{})
	ids, _ := h.SubmitSeveral(t, window+2)
	makeRoom := replaceKeyWhileQueued(t, h)

	h.Submit(t, h.Request(t, "3.0", nil))
	wantPosition(t, h, ids[window], "1 of 2")
	urgent := h.Submit(t, urgently(h.Request(t, "4.0", nil)))
	wantTaskWithNewKey(t, h, urgent)

	finish(t, h, urgent)
	makeRoom()
	wantTaskWithNewKey(t, h, ids[window])
}

func TestE2ESubmitOfATagDoesNotContinueARequestThatIsQueuedUnderTheOldKey(t *testing.T) {
	t.Parallel()
	u := newTagSubmitter(t)
	h := u.Installation
	reportOneSlot(t, h)
	h.SubmitSeveral(t, window)
	repository := newTaggedRepository(t, "name: queued")
	u.submit(t, failure.OK, "", repository.Dir)
	makeRoom := replaceKeyWhileQueued(t, h)
	keyFile := filepath.Join(u.workspace.Dir, "publisher.pem")
	testkit.Check(t, os.Remove(keyFile))
	testkit.Check(t, config.WriteKey(keyFile, evidencetest.Ed25519("next "+h.Publisher.Name())))

	again := u.submit(t, failure.OK, "", repository.Dir)

	makeRoom()
	wantTaskWithNewKey(t, h, again)
}

func TestE2EARefusedIndexIsSignedWhenItIsRequestedWithTheNewKey(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexAll, harness.Options{})
	x := harness.WriteIndex(0, harness.PackageNamed("hello"))
	a.AwaitIndex(t, a.RequestIndex(t, x), bus.IndexRefused)
	replacePublisherKey(t, a.Installation)
	adoptPolicy(t, a.Installation, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexReport })

	a.AwaitIndex(t, a.RequestIndex(t, x), bus.IndexSigned)
}
