package store_test

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// loseAnswer runs work at a server that commits, and is gone before it says so. The query counts
// the rows that work stores.
func (w *fixture) loseAnswer(work func(*store.Writer) error, query string, rows int) {
	w.t.Helper()
	dsn, servers := postgrestest.Proxies(w.t, w.dsn, 1)
	defer servers[0].Close()
	servers[0].HangAfter("commit\x00")
	far := openWriter(w.t, dsn)
	ended := make(chan error, 1)
	go func() { ended <- work(far) }()
	w.await(query, rows)
	servers[0].Close()
	if err := <-ended; !errors.Is(err, coordinator.ErrUnavailable) {
		w.t.Fatalf("got %v, want ErrUnavailable", err)
	}
}

func TestACommitWithoutAnAnswerCountsNoVoteAndMakesNoSignatureTwice(t *testing.T) {
	t.Parallel()
	const (
		countVotes      = `SELECT count(*) FROM statements`
		countSignatures = `SELECT count(*) FROM signatures, signatures_made`
	)
	w := newFixture(t)
	release := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	b := build(t, "content", "hello.deb")
	votes := []coordinator.Incoming{w.vote(release.ID, "alpha", b), w.vote(release.ID, "beta", b)}
	w.loseAnswer(func(far *store.Writer) error {
		_, err := far.Ingest(t.Context(), votes)
		return err
	}, countVotes, 2)
	w.ingest(votes...)
	if n := w.count(countVotes); n != 2 {
		t.Errorf("%d votes after two tries, want 2", n)
	}

	w.decide(release.ID, fingerprint)
	w.publish()
	made := w.made(w.jobs()[0])
	w.loseAnswer(func(far *store.Writer) error { return far.FinishJob(t.Context(), made) }, countSignatures, 1)
	testkit.Check(t, w.writer.FinishJob(t.Context(), made))
	if n := w.count(countSignatures); n != 1 {
		t.Errorf("%d signatures after two tries, want 1", n)
	}
	if s := w.state(release.ID); s != bus.StateSigned {
		t.Errorf("release is %s, want signed", s)
	}
}
