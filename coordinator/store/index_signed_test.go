package store_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// wantWithdrawnSinceIndex compares the files that were withdrawn after the last signed index was decided.
func (w *fixture) wantWithdrawnSinceIndex(want ...attest.Digest) {
	w.t.Helper()
	last, err := w.writer.LastSignedIndexes(w.t.Context())
	testkit.Check(w.t, err)
	if len(last) != 1 {
		w.t.Fatalf("%d last signed indexes, want 1", len(last))
	}
	got, err := w.writer.WithdrawnSince(w.t.Context(), last[0].Digest())
	testkit.Check(w.t, err)
	if diff := cmp.Diff(want, append([]attest.Digest(nil), got...)); diff != "" {
		w.t.Errorf("withdrawn files (-want +got):\n%s", diff)
	}
}

func TestAWithdrawalConcernsTheIndexUntilItIsLiftedOrAnotherIndexIsSigned(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.signIndex(w.request(randomFile(10)))
	file, other := attest.SHA256([]byte("file")), attest.SHA256([]byte("other"))
	withdrawal, err := w.withdrawFile(file, attest.At(w.now()))
	testkit.Check(t, err)
	w.wantWithdrawnSinceIndex(file)
	testkit.Check(t, w.lift(1, withdrawal))
	w.wantWithdrawnSinceIndex()

	_, err = w.withdrawFile(other, attest.At(w.now()))
	testkit.Check(t, err)
	w.wantWithdrawnSinceIndex(other)
	w.signIndex(w.request(randomFile(10)))
	w.wantWithdrawnSinceIndex()
}

func TestAnotherPublishersWithdrawalConcernsTheIndexUnlessTheFileHasAnotherRelease(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello.deb")
	second := w.closed("publisher-2", "1.7", b)
	w.decide(second)
	third := w.closed("publisher-3", "1.8", b)
	w.decide(third)
	w.signIndex(w.request(randomFile(10)))

	_, err := w.withdraw(attest.Withdrawal{Role: attest.RolePublisher, By: "publisher-2", Release: second})
	testkit.Check(t, err)
	w.wantWithdrawnSinceIndex()
	_, err = w.withdraw(attest.Withdrawal{Role: attest.RolePublisher, By: "publisher-3", Release: third})
	testkit.Check(t, err)
	w.wantWithdrawnSinceIndex(b.artifacts[0].SHA256)
}
