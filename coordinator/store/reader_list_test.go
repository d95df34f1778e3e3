package store_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// decidedByTwo returns a release that alpha and beta have decided, without gamma and delta.
func (w *fixture) decidedByTwo(b built) attest.Digest {
	w.t.Helper()
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta", "gamma", "delta"), threshold: 2})
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	w.decide(r.ID, fingerprint)
	return r.ID
}

func (w *fixture) lateDissent() []coordinator.LateDissent {
	w.t.Helper()
	found, _, err := w.reader.LateDissent(w.t.Context(), time.Hour, 5)
	testkit.Check(w.t, err)
	return found
}

// nextDissent passes over the notices of states.
func (h *hook) nextDissent() notice {
	for {
		if n := <-h.got; n.State == "" {
			return n
		}
	}
}

func TestWebhooksTellOfDissentAfterTheSignature(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	h := newHook(t, nil)
	w.tell(h.receiver())
	b := build(t, "content", "hello.deb")
	release := w.decidedByTwo(b)
	w.publish()
	testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(w.jobs()[0])))

	w.ingest(w.vote(release, "delta", b))
	w.ingest(w.vote(release, "gamma", build(t, "other", "hello.deb")))

	n := h.nextDissent()
	want := notice{
		Schema: "reprosign.dissent-notice.v1", Release: release, Suite: suite, Source: "hello", Version: "1.0", Architecture: "amd64",
		Rebuilder: "gamma", Operator: "op-gamma", Link: "https://reprosign.example.org/releases/" + release.String(),
		At: n.At, id: n.id, text: n.text,
	}
	if n != want {
		t.Errorf("got %+v, want %+v", n, want)
	}
}

func TestToleratedDissentIsReportedAlikeWhetherItComesEarlyOrLate(t *testing.T) {
	t.Parallel()
	for name, early := range map[string]bool{"early": true, "late": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			h := newHook(t, nil)
			w.tell(h.receiver())
			agreed := build(t, "content", "hello.deb")
			release := w.open("hello", "1.0", rules{invited: operators("alpha", "beta", "gamma", "delta"), threshold: 2}).ID
			dissent := w.vote(release, "gamma", build(t, "other", "hello.deb"))

			if early {
				w.ingest(dissent)
			}
			w.ingest(w.vote(release, "alpha", agreed), w.vote(release, "beta", agreed))
			w.decide(release, fingerprint)
			w.publish()
			if !early {
				w.ingest(dissent)
			}

			want := []coordinator.LateDissent{{Release: release, Source: "hello", Version: "1.0", Architecture: "amd64", Rebuilders: []string{"gamma"}}}
			if got := w.lateDissent(); !reflect.DeepEqual(got, want) {
				t.Fatalf("got %+v, want %+v", got, want)
			}
			if n := h.nextDissent(); n.Operator != "op-gamma" {
				t.Errorf("the webhook got %+v, want a notice about op-gamma", n)
			}
		})
	}
}

func TestLateDissentWaitsForTheEndOfTheEmbargo(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	_, err := w.writer.KeepWebhook(t.Context(), "receiver", nil)
	testkit.Check(t, err)
	release := w.decidedByTwo(build(t, "content", "hello.deb"))
	const notices = `SELECT count(*) FROM webhook_notices WHERE dissenter = 'gamma'`

	w.ingest(w.vote(release, "gamma", build(t, "other", "hello.deb")))
	w.await(notices, 0)
	if found := w.lateDissent(); len(found) != 0 {
		t.Errorf("before the decision is logged: got %v, want nothing", found)
	}

	w.publish()
	w.await(notices, 1)
	if found := w.lateDissent(); len(found) != 1 {
		t.Errorf("after the decision is logged: got %v, want the release", found)
	}

	w.ingest(w.vote(release, "gamma", build(t, "yet another", "hello.deb")))
	w.await(notices, 1)
}

func TestEarlierCoordinatorsDoNotSendLateDissentAsAState(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	release := w.decidedByTwo(build(t, "content", "hello.deb"))
	w.publish()
	_, err := w.writer.KeepWebhook(t.Context(), "receiver", nil)
	testkit.Check(t, err)

	w.ingest(w.vote(release, "gamma", build(t, "other", "hello.deb")))
	testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(w.jobs()[0])))

	w.await(`SELECT count(*) FROM ready_notices`, 2)
	w.await(`SELECT count(*) FROM next_notices`, 1)
	w.await(`SELECT count(*) FROM next_notices WHERE state = 'signed'`, 1)
}
