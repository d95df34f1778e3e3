//go:build e2e

package cycle_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// badVote is a message of rebuilder-1 that must be rejected.
type badVote struct {
	name   string
	data   []byte
	about  attest.Digest // what the rejection names: the statement, or the message if there is none in it
	code   attest.RejectionCode
	reason string // a part of it
}

// badVotes returns every kind of bad input about a release.
func badVotes(t *testing.T, h *harness.Installation, release attest.Digest, b harness.Built) []badVote {
	t.Helper()
	mine, other := h.Rebuilders[0], h.Rebuilders[1]
	var bad []badVote
	bytesOf := func(name, data string, reason string) {
		bad = append(bad, badVote{name, []byte(data), attest.SHA256([]byte(data)), attest.RejectedMalformed, reason})
	}
	vote := func(name string, code attest.RejectionCode, reason string, spoil func(v *bus.Vote), change ...func(*attest.Rebuild)) {
		// Each is a statement of its own, or the repetition would be what is tested.
		distinct := func(r *attest.Rebuild) { r.Started -= attest.Time(len(bad) + 2) }
		v := h.Statement(t, release, mine, b, append(change, distinct)...)
		spoil(&v)
		encoded, err := bus.EncodeVote(v)
		testkit.Check(t, err)
		bad = append(bad, badVote{name, encoded.Data(), v.Envelope.Digest(), code, reason})
	}
	encoded, err := bus.EncodeVote(h.Statement(t, release, mine, b))
	testkit.Check(t, err)
	good := string(encoded.Data())
	bytesOf("no JSON", "\x00\xff not JSON", "malformed")
	bytesOf("nothing", "", "malformed")
	bytesOf("null", "null", "no envelope")
	bytesOf("cut short", good[:len(good)/2], "malformed")
	bytesOf("more behind it", good+"{}", "malformed")
	bytesOf("unknown member", `{"x":1,`+good[1:], "malformed")
	bytesOf("repeated member", `{"states":[],`+good[1:], "malformed")
	bytesOf("oversized", strings.Repeat("x", bus.MaxVote+1), "at most")

	vote("unsigned", attest.RejectedMalformed, "0 signatures", func(v *bus.Vote) { v.Envelope.Signatures = nil })
	vote("two signatures", attest.RejectedMalformed, "exactly one signature", func(v *bus.Vote) {
		v.Envelope.Signatures = append(v.Envelope.Signatures, v.Envelope.Signatures[0])
	})
	vote("spoiled signature", attest.RejectedSignature, "signature", func(v *bus.Vote) { v.Envelope.Signatures[0].Sig[5] ^= 1 })
	vote("changed after signing", attest.RejectedSignature, "signature", func(v *bus.Vote) {
		v.Envelope.Payload = bytes.Replace(v.Envelope.Payload, []byte(`"isolation":"bwrap"`), []byte(`"isolation":"uid"`), 1)
	})
	vote("signed by another", attest.RejectedSignature, "signature", func(v *bus.Vote) {
		sig, err := other.Sign(v.Envelope.PAE())
		testkit.Check(t, err)
		v.Envelope.Signatures[0].Sig = sig
	})
	vote("another's statement on my subject", attest.RejectedNotAllowed, "came on the subject", func(v *bus.Vote) {
		*v = h.Statement(t, release, other, b, func(r *attest.Rebuild) { r.Started -= 1000 })
	})
	vote("a request instead of a rebuild", attest.RejectedMalformed, "parsing rebuild", func(v *bus.Vote) {
		v.Envelope = h.Request(t, "9.9", nil).Request
	})
	vote("release nobody opened", attest.RejectedUnknown, "is unknown", func(*bus.Vote) {},
		func(r *attest.Rebuild) { r.Release = attest.SHA256([]byte("no such release")) })
	for _, name := range []string{"../../etc/passwd", "pool/hello.deb", `pool\hello.deb`, "a\x00b", "a\nb", "..", "", strings.Repeat("n", attest.MaxArtifactName+1)} {
		vote(fmt.Sprintf("artifact named %.20q", name), attest.RejectedMalformed, "artifact", func(v *bus.Vote) {
			v.Artifacts = slices.Clone(v.Artifacts)
			v.Artifacts[0].Name = name
		})
	}
	vote("too many artifacts", attest.RejectedMalformed, "1025 artifacts, at most 1024 allowed", func(v *bus.Vote) {
		v.Artifacts, v.States = nil, nil
		for i := range attest.MaxArtifacts + 1 {
			a := b.Artifacts[0]
			a.Name = fmt.Sprintf("hello-%04d.deb", i)
			v.Artifacts, v.States = append(v.Artifacts, a), append(v.States, b.States[0])
		}
	})
	vote("no list", attest.RejectedMalformed, "artifact", func(v *bus.Vote) { v.Artifacts, v.States = nil, nil })
	vote("list of another build", attest.RejectedInconsistent, "not the one that the statement names", func(v *bus.Vote) {
		v.Artifacts = harness.Build(t, "1.0", "another").Artifacts
	})
	vote("no states", attest.RejectedInconsistent, "state", func(v *bus.Vote) { v.States = nil })
	vote("state of another file", attest.RejectedInconsistent, "state", func(v *bus.Vote) {
		v.States = []attest.State{v.States[1], v.States[0]}
	})
	vote("report with a list", attest.RejectedInconsistent, "came with an artifact list", func(v *bus.Vote) {
		v.Artifacts, v.States = b.Artifacts, b.States
	}, harness.Failed(attest.BuildFailed, attest.SHA256([]byte("source"))))
	return bad
}

func TestE2EBadInputIsRejectedWithAReasonAndTouchesNothingElse(t *testing.T) {
	t.Parallel()
	postgres := postgrestest.Postgres(t)
	testkit.Check(t, postgres.EnsureDatabase(t.Context(), "house"))
	dsn := postgres.DSN("house", "postgres")
	testkit.Check(t, harness.Migrate(dsn))
	h := harness.Start(t, harness.Options{DSN: dsn})
	attacked, neighbour := harness.Build(t, "1.0", ""), harness.Build(t, "2.0", "")
	target := h.Submit(t, h.Request(t, "1.0", nil))
	release := h.Submit(t, h.Request(t, "2.0", nil))

	bad := badVotes(t, h, target, attacked)
	batch := make([]bus.Message, 0, len(bad)+6)
	for _, b := range bad {
		batch = append(batch, harness.RawMessage("rebuilder-1", b.data))
	}
	stranger := h.Statement(t, target, evidencetest.Ed25519Key(t, "rebuilder", "stranger"), attacked)
	posing := h.Statement(t, target, evidencetest.Ed25519Key(t, "rebuilder", "impostor"), attacked)
	batch = append(batch, harness.Message(t, "stranger", stranger), harness.Message(t, "rebuilder-2", posing))
	for _, key := range h.Rebuilders {
		v := h.Statement(t, release, key, neighbour)
		batch = append(batch, harness.Message(t, key.Name(), v), harness.Message(t, key.Name(), v)) // replayed at once
	}
	h.Deliver(t, batch...)

	h.AwaitState(t, release, bus.StateSigned)
	if made := h.Device.Made.Load(); made != int64(len(neighbour.Files)) {
		t.Errorf("the device made %d signatures for %d artifacts", made, len(neighbour.Files))
	}
	asked := make([]attest.Digest, len(bad))
	for i, b := range bad {
		asked[i] = b.about
	}
	rejected, counted, late := h.Answers(t, "rebuilder-1", asked...)
	if len(counted)+len(late) != 0 {
		t.Errorf("%d bad statements got a receipt", len(counted)+len(late))
	}
	for _, b := range bad {
		r, ok := rejected[b.about]
		switch {
		case !ok:
			t.Errorf("%s: no rejection", b.name)
		case r.Code != b.code || !strings.Contains(r.Reason, b.reason):
			t.Errorf("%s: rejected as %s: %q; want %s and %q", b.name, r.Code, r.Reason, b.code, b.reason)
		}
	}
	if r, _, _ := h.Answers(t, "rebuilder-2", posing.Envelope.Digest()); r[posing.Envelope.Digest()].Code != attest.RejectedUnknown {
		t.Errorf("a name that the policy does not list: %+v", r)
	}
	letters, err := postgres.Query(t.Context(), "house", "SELECT subject || ' ' || code || ' ' || reason FROM reprosign.dead_letters")
	testkit.Check(t, err)
	if !strings.HasPrefix(letters, "vote.stranger unknown ") || !strings.Contains(letters, "stranger") {
		t.Errorf("dead letters %q do not tell of the unknown rebuilder", letters)
	}
	// What was attacked is unharmed too.
	h.VoteAll(t, target, attacked)
	h.AwaitState(t, target, bus.StateSigned)
}

func TestE2EARejectionIsPushedToItsRebuilder(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	got := make(chan *attest.Envelope, 8)
	agent := h.Agents["rebuilder-1"]
	testkit.Background(t, func(ctx context.Context) error {
		return agent.Receipts(ctx, "rebuilder-1", func(e *attest.Envelope) error { got <- e; return nil })
	})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	b := harness.Build(t, "1.0", "")
	good := h.Statement(t, release, h.Rebuilders[0], b)
	unknown := h.Statement(t, attest.SHA256([]byte("no release")), h.Rebuilders[0], b)
	h.Publish(t, "rebuilder-1", good)
	h.Publish(t, "rebuilder-1", unknown)
	receipts, rejections := 0, 0
	for receipts == 0 || rejections == 0 {
		select {
		case e := <-got:
			if r, err := attest.OpenReceipt(e, h.Version.CoordinatorKey); err == nil && slices.Contains(r.Counted, good.Envelope.Digest()) {
				receipts++
			}
			if r, err := attest.OpenRejection(e, h.Version.CoordinatorKey); err == nil && r.Statement == unknown.Envelope.Digest() {
				rejections++
			}
		case <-time.After(testkit.Patience):
			t.Fatalf("%d receipts and %d rejections were pushed", receipts, rejections)
		}
	}
}

func TestE2EAStatementSentAgainIsCountedOnceAndAcknowledgedAgain(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	v := h.Statement(t, release, h.Rebuilders[0], harness.Build(t, "1.0", ""))
	for range 3 {
		h.Publish(t, "rebuilder-1", v)
		h.AwaitCounted(t, "rebuilder-1", v)
	}
	s := h.Await(t, release, "reported", func(s *bus.ReleaseStatus) bool { return s.Votes[0].View == string(coordinator.Reported) })
	if s.State != bus.StateBuilding {
		t.Errorf("one rebuilder's repetitions brought the release to %s", s.State)
	}
}

func TestE2EARebuilderThatTalksWithoutEndIsRejectedInTheEnd(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	r := h.Request(t, "1.0", nil)
	release := h.Submit(t, r)
	var last bus.Vote
	var batch []bus.Message
	for i := range 20 {
		last = h.Statement(t, release, h.Rebuilders[0], harness.Built{Artifacts: harness.Build(t, "1.0", "").Artifacts},
			harness.Failed(attest.InfraError, harness.SourceDigest(t, r)), func(r *attest.Rebuild) { r.Started -= attest.Time(i) })
		batch = append(batch, harness.Message(t, "rebuilder-1", last))
	}
	h.Deliver(t, batch...)
	rejected, _, _ := h.Answers(t, "rebuilder-1", last.Envelope.Digest())
	if got := rejected[last.Envelope.Digest()]; got.Code != attest.RejectedNotAllowed || !strings.Contains(got.Reason, "too many") {
		t.Errorf("got %+v, want a rejection of one statement too many", got)
	}
}

// picky is a store that does not take one statement, for a reason of its own.
type picky struct {
	coordinator.Store

	refused *atomic.Pointer[attest.Digest]
}

func (s picky) Ingest(ctx context.Context, batch []coordinator.Incoming) ([]coordinator.Disposition, error) {
	for _, in := range batch {
		if refused := s.refused.Load(); refused != nil && in.Statement == *refused {
			return nil, errors.New("a byte that the database does not store")
		}
	}
	return s.Store.Ingest(ctx, batch)
}

func TestE2EOneStatementTheStoreDoesNotTakeDoesNotStopTheOthers(t *testing.T) {
	t.Parallel()
	var refused atomic.Pointer[attest.Digest]
	h := harness.Start(t, harness.Options{Store: func(s coordinator.Store) coordinator.Store { return picky{s, &refused} }})
	b, neighbour := harness.Build(t, "1.0", ""), harness.Build(t, "2.0", "")
	target, release := h.Submit(t, h.Request(t, "1.0", nil)), h.Submit(t, h.Request(t, "2.0", nil))
	poison := h.Statement(t, target, h.Rebuilders[0], b)
	digest := poison.Envelope.Digest()
	refused.Store(&digest)
	batch := []bus.Message{harness.Message(t, "rebuilder-1", poison)}
	for _, key := range h.Rebuilders {
		batch = append(batch, harness.Message(t, key.Name(), h.Statement(t, release, key, neighbour)))
	}
	h.Deliver(t, batch...)
	h.AwaitState(t, release, bus.StateSigned)
	// Neither receipt nor rejection: the agent keeps it and sends it again.
	if rejected, counted, late := h.Answers(t, "rebuilder-1", digest); len(rejected)+len(counted)+len(late) != 0 {
		t.Errorf("answered with %v, %v, %v", rejected, counted, late)
	}
	refused.Store(nil)
	h.Publish(t, "rebuilder-1", poison)
	h.AwaitCounted(t, "rebuilder-1", poison)
}

func TestE2EAVoteAfterTheDeadlineIsRejectedAsLate(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].Deadline, p.Suites[0].Retries = 1, 0 }})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	s := h.AwaitState(t, release, bus.StateExpired)
	if !s.Final || !strings.HasPrefix(s.Reason, "the deadline of ") || !strings.Contains(s.Reason, "no answer from operator-1, ") {
		t.Errorf("final %v, reason %q", s.Final, s.Reason)
	}
	v := h.Statement(t, release, h.Rebuilders[0], harness.Build(t, "1.0", ""))
	h.Deliver(t, harness.Message(t, "rebuilder-1", v))
	rejected, _, _ := h.Answers(t, "rebuilder-1", v.Envelope.Digest())
	if r := rejected[v.Envelope.Digest()]; r.Code != attest.RejectedLate || !strings.Contains(r.Reason, "deadline") {
		t.Errorf("got %+v, want a rejection as late", r)
	}
}
