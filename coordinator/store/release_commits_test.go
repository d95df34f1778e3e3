package store_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// tagged is a request of hello 1.2 from a commit whose id is one digit 40 times.
func (w *fixture) tagged(digit int, change func(*attest.Request)) coordinator.Submission {
	w.t.Helper()
	r := attest.Request{
		Publisher: "publisher-1", Suite: suite, Source: "hello-world", Version: "1.2", Architecture: "amd64",
		Recipe: evidencetest.GitRecipe(attest.GitSource{Tag: "v1.2", Commit: commitOf(digit)}),
	}
	if change != nil {
		change(&r)
	}
	e, err := r.Seal(ed(w.t, r.Publisher))
	testkit.Check(w.t, err)
	return coordinator.Submission{Digest: e.Digest(), Envelope: e, Request: r}
}

func commitOf(digit int) string { return strings.Repeat(fmt.Sprint(digit), 40) }

func (w *fixture) openTagged(s coordinator.Submission) attest.Digest {
	w.t.Helper()
	_, _, err := w.writer.Enqueue(w.t.Context(), s, 100, false)
	testkit.Check(w.t, err)
	n := w.newRelease(s, pair)
	testkit.Check(w.t, w.writer.Open(w.t.Context(), n))
	return n.ID
}

func (w *fixture) withdrawAsAdmin(release attest.Digest) {
	w.t.Helper()
	_, err := w.withdraw(attest.Withdrawal{Release: release, Role: attest.RoleAdmin, By: "admin"})
	testkit.Check(w.t, err)
}

func (w *fixture) wantMoved(s coordinator.Submission, texts ...string) {
	w.t.Helper()
	_, _, err := w.writer.Enqueue(w.t.Context(), s, 100, false)
	for _, text := range append(texts, "the tag was moved") {
		if bus.KindOf(err) != bus.KindConflict || !strings.Contains(err.Error(), text) {
			w.t.Errorf("got %v, want a conflict with %q", err, text)
		}
	}
}

func TestAVersionIsReleasedFromOneCommit(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	first := w.openTagged(w.tagged(1, nil))
	w.wantMoved(w.tagged(2, nil), commitOf(1), commitOf(2), first.String(), "reprosign withdraw for that release")

	b := build(t, "first", "hello_world-1.2.tar.gz")
	w.ingest(w.vote(first, "alpha", b), w.vote(first, "beta", b))
	w.decide(first)
	w.withdrawAsAdmin(first)
	for _, change := range []func(*attest.Request){
		nil,
		func(r *attest.Request) { r.Source = "Hello.World" },
		func(r *attest.Request) { r.Version = "1.2.0" },
		func(r *attest.Request) { r.Publisher, r.Architecture = "publisher-2", "arm64" },
	} {
		w.wantMoved(w.tagged(2, change), first.String()+" has decided commit "+commitOf(1)+"; tag a new version")
	}
	w.openTagged(w.tagged(1, func(r *attest.Request) { r.Architecture = "arm64" }))
	w.openTagged(w.tagged(2, func(r *attest.Request) { r.Version = "1.3" }))
	w.openTagged(w.tagged(2, func(r *attest.Request) { r.Source = "other" }))
}

func TestATagMayBeMovedAfterItsReleaseEndedUndecided(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	abandoned := w.tagged(1, nil)
	_, _, err := w.writer.Enqueue(t.Context(), abandoned, 100, false)
	testkit.Check(t, err)
	w.wantMoved(w.tagged(2, nil), "is being opened")
	testkit.Check(t, w.writer.Abandon(t.Context(), abandoned.Digest, "not admitted"))

	failed := w.openTagged(w.tagged(2, nil))
	w.wantMoved(abandoned, failed.String())
	w.ingest(w.report(failed, "alpha", attest.BuildFailed), w.report(failed, "beta", attest.BuildFailed))
	_, err = w.writer.EvaluateDue(t.Context(), 10, func(coordinator.Case, attest.Time) coordinator.Transition {
		return coordinator.Transition{State: bus.StateConflict, Reason: "failed to build"}
	})
	testkit.Check(t, err)
	w.withdrawAsAdmin(w.openTagged(w.tagged(3, nil)))
	w.openTagged(w.tagged(4, nil))
}

func TestOfCommitsThatComeAtOnceOneIsTaken(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	const versions = 10
	var all sync.WaitGroup
	for version := range versions {
		for digit := range 4 {
			s := w.tagged(digit, func(r *attest.Request) { r.Publisher, r.Version = fmt.Sprint("publisher-", digit), fmt.Sprint(version) })
			all.Go(func() {
				if _, _, err := w.writer.Enqueue(t.Context(), s, 100, false); err != nil && bus.KindOf(err) != bus.KindConflict {
					t.Error(err)
				}
			})
		}
		all.Wait()
	}
	if n := w.count("SELECT count(*) FROM requests"); n != versions {
		t.Errorf("%d requests for %d versions", n, versions)
	}
}
