//go:build e2e

package cycle_test

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// retryRelease runs reprosign retry as the publisher, and returns the new release.
func retryRelease(t *testing.T, h *harness.Installation, program string, release attest.Digest) attest.Digest {
	t.Helper()
	key := filepath.Join(t.TempDir(), "key")
	testkit.Check(t, config.WriteKey(key, evidencetest.Ed25519("publisher "+h.Publisher.Name())))
	cmd := exec.CommandContext(t.Context(), program, "retry", release.String(), "--name", h.Publisher.Name(), "--key", key,
		"--nats-url", h.URL, "--nats-seed", h.Seeds[bus.Identity{Role: bus.RolePublisher, Name: h.Publisher.Name()}])
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("retry: %v\n%s", err, said.String())
	}
	next, err := attest.ParseDigest(strings.TrimSpace(string(out)))
	testkit.Check(t, err)
	return next
}

func TestE2EARetriedReleaseIsBuiltAgainAndHeldAgainstTheSameClaim(t *testing.T) {
	t.Parallel()
	program := harness.BuildCommand(t, t.TempDir())
	h := harness.Start(t, harness.Options{})
	claimed, other := harness.Build(t, "1.0", ""), harness.Build(t, "1.0", "another")
	first := h.Submit(t, h.Request(t, "1.0", claimed.Artifacts))
	h.VoteAll(t, first, other)
	h.AwaitState(t, first, bus.StateConflict)

	second := retryRelease(t, h, program, first)
	if again := retryRelease(t, h, program, first); second == first || again != second {
		t.Fatalf("release %v was retried as %v, then as %v", first, second, again)
	}
	h.VoteAll(t, second, other)
	h.AwaitState(t, second, bus.StateConflict)

	third := retryRelease(t, h, program, second)
	h.VoteAll(t, third, claimed)
	h.AwaitState(t, third, bus.StateSigned)
	if same := retryRelease(t, h, program, third); same != third {
		t.Errorf("a signed release was retried as %v", same)
	}
}

func TestE2EARequestIsHandedBackToWhoAsksForIt(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	q := h.Request(t, "1.0", nil)
	release := h.Submit(t, q)
	for _, asked := range []bool{false, true} {
		reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: release, Task: asked})
		testkit.Check(t, err)
		if (reply.Task != nil) != asked {
			t.Fatalf("asked for the task: %v; got %v", asked, reply.Task)
		}
		if asked && (reply.Task.Opening.Digest() != release || reply.Task.Request.Digest() != q.Request.Digest()) {
			t.Errorf("release %v was opened with another task: %v", release, reply.Task)
		}
	}
}

func TestE2EAClaimThatNobodyBroughtIsRefused(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	claimed := harness.Build(t, "1.0", "").Artifacts
	h.Submit(t, h.Request(t, "0.9", claimed)) // of another version
	q := h.Request(t, "1.0", claimed)
	q.Claim = nil
	if _, err := h.PublisherConn.Submit(t.Context(), h.Publisher.Name(), q); bus.KindOf(err) != bus.KindInvalid {
		t.Errorf("request without its claim: %v, want invalid", err)
	}
}

func TestE2ETheNewestReleaseOfASourceIsFoundByItsName(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	h.Submit(t, h.Request(t, "1.0", nil))
	newest := h.Submit(t, h.Request(t, "1.1", nil))
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Source: evidencetest.Source})
	if err != nil || reply.Release.Release != newest {
		t.Errorf("got %+v, %v, want release %v", reply.Release, err, newest)
	}
	if _, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Source: "other"}); bus.KindOf(err) != bus.KindNotFound {
		t.Errorf("a source that nobody requested: %v", err)
	}
}

func TestE2EReleasesAreListedWithFilters(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	older := h.Submit(t, h.Request(t, "1.0", nil))
	newer := h.Submit(t, h.Request(t, "1.1", nil))
	list := func(q bus.ListRequest) (ids []attest.Digest) {
		t.Helper()
		reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{List: &q})
		testkit.Check(t, err)
		for _, r := range reply.List {
			ids = append(ids, r.Release)
		}
		return ids
	}
	all := list(bus.ListRequest{Suite: evidencetest.Suite, Source: evidencetest.Source})
	if len(all) != 2 || !slices.Contains(all, older) || !slices.Contains(all, newer) {
		t.Fatalf("got %v, want %v and %v", all, older, newer)
	}
	reply, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: all[0]})
	testkit.Check(t, err)
	if rest := list(bus.ListRequest{Opened: reply.Release.Opened, Release: all[0]}); !slices.Equal(rest, all[1:]) {
		t.Errorf("behind %v: got %v, want %v", all[0], rest, all[1:])
	}
	if none := list(bus.ListRequest{State: "signed"}); len(none) != 0 {
		t.Errorf("signed: got %v", none)
	}
}
