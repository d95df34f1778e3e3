package store_test

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/box/boxtest"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// unavailable reports whether err is nothing but a database that is away.
func unavailable(t *testing.T, err error) bool {
	t.Helper()
	if err != nil && !errors.Is(err, coordinator.ErrUnavailable) {
		t.Fatalf("got %v, want ErrUnavailable", err)
	}
	return err != nil
}

func hastyWriter(t *testing.T, dsn string) *store.Writer {
	t.Helper()
	w, err := store.OpenHastyWriter(t.Context(), dsn)
	testkit.Check(t, err)
	t.Cleanup(w.Close)
	return w
}

func TestWorkGoesOnAtTheNextServerWhenOneHangs(t *testing.T) {
	t.Parallel()
	dsn, servers := boxtest.Proxies(t, boxtest.Database(t, storetest.Migrate), 2)
	w := hastyWriter(t, dsn+" target_session_attrs=read-write")
	r, err := store.OpenHastyReader(t.Context(), dsn+" target_session_attrs=read-write")
	testkit.Check(t, err)
	t.Cleanup(r.Close)
	topics, err := w.Listen(t.Context())
	testkit.Check(t, err)
	awaitAllTopics(t, topics)
	testkit.Eventually(t, "the writer at the first server", func() bool { return !unavailable(t, w.CheckSchema(t.Context())) })
	testkit.Eventually(t, "the reader at the first server", func() bool { return !unavailable(t, r.Check(t.Context())) })

	defer servers[0].Close()
	servers[0].Hang()
	testkit.Eventually(t, "the writer at the second server", func() bool { return !unavailable(t, w.CheckSchema(t.Context())) })
	testkit.Eventually(t, "the reader at the second server", func() bool { return !unavailable(t, r.Check(t.Context())) })
	awaitAllTopics(t, topics)

	defer servers[1].Close()
	servers[1].Hang() // nobody is left, and both notice
	testkit.Eventually(t, "the writer without a server", func() bool { return unavailable(t, w.CheckSchema(t.Context())) })
	testkit.Eventually(t, "the reader without a server", func() bool { return unavailable(t, r.Check(t.Context())) })
}

// loseAnswer runs work at a server that commits, and is gone before it says so. The query counts
// the rows that work stores.
func (w *world) loseAnswer(work func(*store.Writer) error, query string, rows int) {
	w.t.Helper()
	dsn, servers := boxtest.Proxies(w.t, w.dsn, 1)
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
	w := newWorld(t)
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
	if s := w.state(release.ID); s != coordinator.Signed {
		t.Errorf("release is %s, want signed", s)
	}
}
