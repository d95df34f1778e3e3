//go:build e2e

package cycle_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const awaitsDissenter = "waiting for an operator that dissented earlier"

// twoAgree has the first two of the three operators vote for the usual files of version 1.0.
func twoAgree(t *testing.T, h *harness.Installation, release attest.Digest) {
	t.Helper()
	for _, key := range h.Rebuilders[:2] {
		h.Deliver(t, harness.Message(t, key.Name(), h.Statement(t, release, key, harness.Build(t, "1.0", ""))))
	}
}

// thirdVotes has the third operator vote. With a salt, it dissents.
func thirdVotes(t *testing.T, h *harness.Installation, release attest.Digest, salt string) {
	t.Helper()
	key := h.Rebuilders[2]
	h.Deliver(t, harness.Message(t, key.Name(), h.Statement(t, release, key, harness.Build(t, "1.0", salt))))
}

func heldRelease(t *testing.T, h *harness.Installation) attest.Digest {
	t.Helper()
	release := h.Submit(t, h.Request(t, "1.0", nil))
	thirdVotes(t, h, release, "other")
	twoAgree(t, h, release)
	h.AwaitState(t, release, bus.StateHeld)
	return release
}

// anotherRequest returns a further request for version 1.0, as submit --again and retry make it.
func anotherRequest(t *testing.T, h *harness.Installation) bus.SubmitRequest {
	t.Helper()
	request := testkit.Must(attest.ParseRequest(h.Request(t, "1.0", nil).Request.Payload))
	request.Inputs = attest.SHA256([]byte("again"))
	return bus.SubmitRequest{Request: testkit.Must(request.Seal(h.Publisher))}
}

// wantNotOutrun lets two operators agree first, and wants the release to wait for the third operator.
func wantNotOutrun(t *testing.T, h *harness.Installation, release attest.Digest) {
	t.Helper()
	twoAgree(t, h, release)
	s := h.Await(t, release, "judged", func(s *harness.Status) bool {
		return strings.Contains(s.Reason, awaitsDissenter) || s.State != bus.StateBuilding
	})
	if s.State != bus.StateBuilding {
		t.Fatalf("the release is %s before the dissenter has answered: %s", s.State, s.Reason)
	}
}

func TestE2EPolicyEditsAndARestartDoNotOutrunADissent(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	release := heldRelease(t, h)

	adoptPolicy(t, h, raiseQuota)
	release = nextAttempt(t, h, release)
	wantNotOutrun(t, h, release)

	// The attempt before the next one has no vote of the dissenter, and the dissenter gets a new key.
	adoptPolicy(t, h, func(p *policy.Policy) {
		h.Rebuilders[2] = evidencetest.Ed25519Key(t, "next", h.Rebuilders[2].Name())
		p.Rebuilders[2].Key = h.Rebuilders[2].VerifierKey
	})
	release = nextAttempt(t, h, release)
	h.StopCoordinator()
	h.StartCoordinator(t)
	wantNotOutrun(t, h, release)

	page := h.Page(t, "/releases/"+release.String())
	if !strings.Contains(page, "an operator that dissented earlier") {
		t.Error("the release's page does not say why it waits")
	}
	thirdVotes(t, h, release, "other")
	h.AwaitState(t, release, bus.StateHeld)
}

func TestE2EAnUrgentRequestDoesNotOutrunADissentThatCameBeforeAnyQuorum(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	thirdVotes(t, h, h.Submit(t, h.Request(t, "1.0", nil)), "other")

	release := h.Submit(t, urgently(anotherRequest(t, h)))
	wantNotOutrun(t, h, release)

	thirdVotes(t, h, release, "")
	h.AwaitState(t, release, bus.StateSigned)
}

func TestE2EALateDissenterIsWaitedForUntilTheAdminsRemoveIt(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	first := h.Submit(t, h.Request(t, "1.0", nil))
	twoAgree(t, h, first)
	h.AwaitState(t, first, bus.StateSigned)
	thirdVotes(t, h, first, "other")

	release := h.Submit(t, anotherRequest(t, h))
	wantNotOutrun(t, h, release)

	adoptPolicy(t, h, func(p *policy.Policy) {
		p.Rebuilders = p.Rebuilders[:2]
		p.Suites[0].Rebuilders = p.Suites[0].Rebuilders[:2]
	})
	release = nextAttempt(t, h, release)
	twoAgree(t, h, release)
	h.AwaitState(t, release, bus.StateSigned)
}

func TestE2EAfterAHeldAttemptExpiresASilentDissenterIsWaitedForUntilTheNextDeadline(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	held := heldRelease(t, h)
	h.PassDeadline(t, held)
	release := nextAttempt(t, h, held)
	wantNotOutrun(t, h, release)

	h.PassDeadline(t, release)
	h.AwaitState(t, release, bus.StateSigned)
}
