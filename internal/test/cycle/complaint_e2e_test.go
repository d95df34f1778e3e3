//go:build e2e

package cycle_test

import (
	"context"
	"fmt"
	"html"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// spooled is a release that an agent has built before it starts.
type spooled struct {
	release attest.Digest
	task    bus.Task
	vote    bus.Vote
}

// spoolVote puts a rebuilder's vote on a release into a spool, as an agent does
// after a build.
func spoolVote(t *testing.T, h *harness.Installation, s *rebuilder.Spool, release attest.Digest, key attest.SigningKey, b harness.Built) spooled {
	t.Helper()
	r, err := h.Writer.Release(t.Context(), release)
	testkit.Check(t, err)
	out := spooled{release, bus.Task{Opening: r.Opening, Request: r.Body}, h.Statement(t, release, key, b)}
	testkit.Check(t, s.Start(release, out.task))
	testkit.Check(t, s.Put(release, harness.Encoded(t, out.vote)))
	return out
}

// startAgent starts an agent that has nothing left to build.
func startAgent(t *testing.T, h *harness.Installation, key attest.SigningKey, spool *rebuilder.Spool) {
	t.Helper()
	agent, err := rebuilder.New(rebuilder.Config{
		Name: key.Name(), Key: key, Trust: h.Trust(t), Bus: h.Agents[key.Name()], Spool: spool, Slots: 1, Patience: 200 * time.Millisecond,
		Backends: []backend.Backend{backend.Command(backend.Fetcher{}, nil)}, Log: harness.Logger(t),
	})
	testkit.Check(t, err)
	testkit.Background(t, agent.Run)
}

func shownRelease(t *testing.T, h *harness.Installation, release attest.Digest) dashboard.Release {
	t.Helper()
	var shown dashboard.Release
	testkit.Check(t, json.Unmarshal([]byte(h.Page(t, "/api/v1/releases/"+release.String())), &shown))
	return shown
}

// entryBody gets an envelope that the log names.
func entryBody(t *testing.T, h *harness.Installation, url string) *attest.Envelope {
	t.Helper()
	e, err := attest.ParseEnvelope([]byte(h.Page(t, url)))
	testkit.Check(t, err)
	return e
}

// decisionOf gets the decision about a release from the log.
func decisionOf(t *testing.T, h *harness.Installation, release attest.Digest) *attest.Envelope {
	t.Helper()
	var entry dashboard.Entry
	testkit.Check(t, json.Unmarshal([]byte(h.Page(t, fmt.Sprintf("/api/v1/log/%d", shownRelease(t, h, release).Decision.Index))), &entry))
	return entryBody(t, h, fmt.Sprintf("/body/%v", entry.Statement))
}

// secretive is the store of a coordinator that keeps a statement from the signer.
type secretive struct {
	coordinator.Store

	omitted *atomic.Pointer[attest.Digest]
}

func (s secretive) ClaimUndecided(ctx context.Context, limit int, lease time.Duration) ([]coordinator.Undecided, error) {
	claimed, err := s.Store.ClaimUndecided(ctx, limit, lease)
	for i := range claimed {
		claimed[i].Votes = harness.Without(claimed[i].Votes, s.omitted.Load())
	}
	return claimed, err
}

// A coordinator counts a vote, says so, and does not show it to the signer.
func TestE2EAVoteThatTheSignerIsNotToldOfIsComplainedAboutInPublic(t *testing.T) {
	t.Parallel()
	var secret atomic.Pointer[attest.Digest]
	h := harness.Start(t, harness.Options{Store: func(s coordinator.Store) coordinator.Store { return secretive{s, &secret} }})
	key := h.Rebuilders[2]
	fair, foul := harness.Build(t, "1.0", ""), harness.Build(t, "2.0", "")
	spool, err := rebuilder.OpenSpool(filepath.Join(t.TempDir(), "spool"))
	testkit.Check(t, err)
	t.Cleanup(func() { _ = spool.Close() })
	honest := spoolVote(t, h, spool, h.Submit(t, h.Request(t, "1.0", nil)), key, fair)
	cheated := spoolVote(t, h, spool, h.Submit(t, h.Request(t, "2.0", nil)), key, foul)
	omitted := cheated.vote.Envelope.Digest()
	secret.Store(&omitted)

	startAgent(t, h, key, spool)
	h.AwaitCounted(t, key.Name(), honest.vote)
	h.AwaitCounted(t, key.Name(), cheated.vote)
	var others []bus.Message
	for _, other := range h.Rebuilders[:2] {
		others = append(others, harness.Message(t, other.Name(), h.Statement(t, honest.release, other, fair)),
			harness.Message(t, other.Name(), h.Statement(t, cheated.release, other, foul)))
	}
	h.Deliver(t, others...)
	// Two votes are enough, so the release is signed all the same.
	h.AwaitState(t, honest.release, bus.StateSigned)
	h.AwaitState(t, cheated.release, bus.StateSigned)

	testkit.Eventually(t, "complaint on the page", func() bool { return len(shownRelease(t, h, cheated.release).Complaints) == 1 })
	c := shownRelease(t, h, cheated.release).Complaints[0]
	if page := html.UnescapeString(h.Page(t, "/releases/"+cheated.release.String())); !strings.Contains(page, c.Sentence) ||
		!strings.Contains(c.Sentence, "rebuilder-3 of operator-3 complains that this decision leaves out its vote") {
		t.Errorf("the page does not say %q", c.Sentence)
	}
	// What is served is enough for anybody to judge.
	justified, err := policy.Dispute{
		Policy: h.Version, Opening: cheated.task.Opening, Request: cheated.task.Request, Decision: decisionOf(t, h, cheated.release),
		Complaint: entryBody(t, h, c.Complaint), Receipt: entryBody(t, h, c.Receipt), Statement: entryBody(t, h, c.Statement),
	}.Judge()
	if err != nil || justified.Statement != omitted {
		t.Errorf("judged by what is public: %+v, %v", justified, err)
	}

	testkit.Eventually(t, "the agent sees it in the log", func() bool { return len(spool.Unheard()) == 0 })
	if got := shownRelease(t, h, honest.release).Complaints; len(got) != 0 {
		t.Errorf("complaints about an honest decision: %+v", got)
	}
}

func TestE2EAComplaintThatIsNotJustifiedIsRefusedWithTheReason(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	b := harness.Build(t, "1.0", "")
	release := h.Submit(t, h.Request(t, "1.0", nil))
	key, other := h.Rebuilders[0], h.Rebuilders[1]
	votes := map[string]bus.Vote{}
	var batch []bus.Message
	for _, k := range h.Rebuilders {
		votes[k.Name()] = h.Statement(t, release, k, b)
		batch = append(batch, harness.Message(t, k.Name(), votes[k.Name()]))
	}
	h.Deliver(t, batch...)
	receipt, err := h.Agents[key.Name()].AskReceipts(t.Context(), key.Name(), bus.ReceiptsRequest{Statements: []attest.Digest{votes[key.Name()].Envelope.Digest()}})
	if err != nil || len(receipt.Envelopes) != 1 {
		t.Fatalf("receipts %v, %v", receipt.Envelopes, err)
	}
	h.AwaitState(t, release, bus.StateSigned)
	good := attest.Complaint{
		Rebuilder: key.Name(), Release: release, Decision: decisionOf(t, h, release).Digest(), Statement: votes[key.Name()].Envelope.Digest(),
		Receipt: receipt.Envelopes[0].Digest(), Issued: attest.At(time.Now()),
	}
	for name, test := range map[string]struct {
		by     string // whose connection it comes on
		change func(c *attest.Complaint, q *bus.ComplainRequest)
		kind   bus.Kind
		want   string
	}{
		"the decision lists the vote": {key.Name(), func(*attest.Complaint, *bus.ComplainRequest) {}, bus.KindDenied, "the decision lists the statement"},
		"no proof":                    {key.Name(), func(_ *attest.Complaint, q *bus.ComplainRequest) { q.Receipt = nil }, bus.KindInvalid, "requires the receipt"},
		"another's connection":        {other.Name(), func(*attest.Complaint, *bus.ComplainRequest) {}, bus.KindDenied, `on the connection of "rebuilder-2"`},
		"no such release": {
			key.Name(), func(c *attest.Complaint, _ *bus.ComplainRequest) { c.Release = attest.SHA256([]byte("x")) },
			bus.KindNotFound, "is not public yet",
		},
		"another statement": {
			key.Name(), func(_ *attest.Complaint, q *bus.ComplainRequest) { q.Statement = votes[other.Name()].Envelope },
			bus.KindDenied, "is attached",
		},
		"no complaint at all": {key.Name(), func(_ *attest.Complaint, q *bus.ComplainRequest) { q.Complaint = q.Receipt }, bus.KindInvalid, "parsing complaint"},
	} {
		c, q := good, bus.ComplainRequest{Receipt: receipt.Envelopes[0], Statement: votes[key.Name()].Envelope}
		test.change(&c, &q)
		if q.Complaint == nil {
			if q.Complaint, err = c.Seal(key); err != nil {
				t.Fatal(err)
			}
		}
		_, err := h.Agents[test.by].Complain(t.Context(), test.by, q)
		if bus.KindOf(err) != test.kind || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %s with %q", name, err, test.kind, test.want)
		}
	}
	if got := shownRelease(t, h, release).Complaints; len(got) != 0 {
		t.Errorf("complaints on the page: %+v", got)
	}
}
