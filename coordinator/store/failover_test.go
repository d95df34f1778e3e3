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

// The server has committed, and hangs before it says so.
func TestACommitWithoutAnAnswerCountsNoVoteAndMakesNoSignatureTwice(t *testing.T) {
	const commit = "commit\x00"
	w := newPrivateWorld(t)
	release := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	b := build(t, "content", "hello.deb")
	dsn, servers := boxtest.Proxies(t, w.dsn, 3)
	far := hastyWriter(t, dsn)

	votes := []coordinator.Incoming{w.vote(release.ID, "alpha", b), w.vote(release.ID, "beta", b)}
	defer servers[0].Close()
	servers[0].HangAfter(commit)
	tries := 0
	testkit.Eventually(t, "the votes at the next server", func() bool {
		tries++
		_, err := far.Ingest(t.Context(), votes)
		return !unavailable(t, err)
	})
	if n := w.count(`SELECT count(*) FROM statements`); n != 2 || tries < 2 {
		t.Errorf("%d votes after %d tries, want 2 after more than one", n, tries)
	}
	w.decide(release.ID, fingerprint)
	w.publish()
	made := w.made(w.jobs()[0])
	defer servers[1].Close()
	servers[1].HangAfter(commit)
	tries = 0
	testkit.Eventually(t, "the signature at the next server", func() bool {
		tries++
		return !unavailable(t, far.FinishJob(t.Context(), made))
	})
	if n := w.count(`SELECT count(*) FROM signatures, signatures_made`); n != 1 || tries < 2 {
		t.Errorf("%d signatures after %d tries, want 1 after more than one", n, tries)
	}
	if s := w.state(release.ID); s != coordinator.Signed {
		t.Errorf("release is %s, want signed", s)
	}
}
