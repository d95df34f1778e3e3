package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAClaimIsFoundForItsPublisherAndReleaseAlone(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	claim := attest.Claim{Salt: attest.SHA256([]byte("salt")), Set: attest.SHA256([]byte("set"))}
	s := w.submission("hello", "1.0", &claim)
	_, _, err := w.writer.Enqueue(t.Context(), s, 10, false)
	testkit.Check(t, err)
	again := s.Request
	again.Inputs = attest.SHA256([]byte("another request"))
	if found, err := w.writer.EarlierClaim(t.Context(), again); err != nil || *found != claim {
		t.Fatalf("claim of the earlier request: %v, %v", found, err)
	}
	for name, change := range map[string]func(*attest.Request){
		"another publisher":    func(r *attest.Request) { r.Publisher = "publisher-2" },
		"another suite":        func(r *attest.Request) { r.Suite = "other" },
		"another source":       func(r *attest.Request) { r.Source = "goodbye" },
		"another version":      func(r *attest.Request) { r.Version = "1.1" },
		"another architecture": func(r *attest.Request) { r.Architecture = "arm64" },
		"another claim":        func(r *attest.Request) { r.Claim = attest.SHA256([]byte("other")) },
	} {
		r := again
		change(&r)
		if found, err := w.writer.EarlierClaim(t.Context(), r); !errors.Is(err, coordinator.ErrNotFound) {
			t.Errorf("%s: %v, %v, want ErrNotFound", name, found, err)
		}
	}
}

func TestAClaimAboutSomeFilesIsKeptWithTheListsThatItIsComparedWith(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b, late := build(t, "content", "a.deb", "b.deb"), build(t, "other", "a.deb", "b.deb")
	claim := evidencetest.PartialClaim(t, b.artifacts[:1])
	s := w.submission("hello", "1.0", claim)
	_, _, err := w.writer.Enqueue(t.Context(), s, 10, false)
	testkit.Check(t, err)
	same := func(where string, got *attest.Claim) {
		t.Helper()
		if diff := cmp.Diff(claim, got); diff != "" {
			t.Errorf("%s (-stored +read):\n%s", where, diff)
		}
	}
	unopened, _, err := w.writer.Unopened(t.Context(), 10, 0)
	testkit.Check(t, err)
	same("before it is opened", unopened[0].Claim)
	found, err := w.writer.EarlierClaim(t.Context(), s.Request)
	testkit.Check(t, err)
	same("requested again", found)

	r := w.newRelease(s, rules{invited: operators("alpha", "beta", "gamma"), threshold: 2})
	testkit.Check(t, w.writer.Open(t.Context(), r))
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	if n := w.evaluate(); n != 1 {
		t.Fatalf("%d releases judged, want 1", n)
	}
	closed := w.claim(time.Minute)
	same("on the way to the signer", closed[0].Claim)
	w.ingest(w.vote(r.ID, "gamma", late))
	_, err = w.owner.Exec(t.Context(), `UPDATE releases SET reword_at = now()`) // as if time had passed
	testkit.Check(t, err)
	_, err = w.writer.Reword(t.Context(), 10, func(c coordinator.Case, _ attest.Time) coordinator.Transition {
		same("when late votes are told", c.Claim)
		if diff := cmp.Diff(evidencetest.Lists(t, b.artifacts, late.artifacts), c.Lists); diff != "" {
			t.Errorf("lists (-voted for +read):\n%s", diff)
		}
		return coordinator.Transition{}
	})
	testkit.Check(t, err)
}
