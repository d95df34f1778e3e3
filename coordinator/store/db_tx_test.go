package store_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// agreeOn has alpha and beta vote for the same file of each release, in one batch.
func (w *fixture) agreeOn(ids []attest.Digest) {
	w.t.Helper()
	var votes []coordinator.Incoming
	for i, id := range ids {
		b := build(w.t, fmt.Sprint(i), fmt.Sprintf("file-%d.deb", i))
		votes = append(votes, w.vote(id, "alpha", b), w.vote(id, "beta", b))
	}
	w.ingest(votes...)
}

// logged brings n releases with one artifact each into the log.
func (w *fixture) logged(n int, certificates ...string) []attest.Digest {
	w.t.Helper()
	ids := w.many(n, rules{invited: operators("alpha", "beta"), threshold: 2})
	w.agreeOn(ids)
	w.evaluate()
	for {
		var decisions []coordinator.Decision
		for _, u := range w.claim(time.Minute) {
			decisions = append(decisions, w.decision(u, certificates...))
		}
		if len(decisions) == 0 {
			break
		}
		refused, err := w.writer.Decide(w.t.Context(), decisions)
		testkit.Check(w.t, err)
		if len(refused) > 0 {
			w.t.Fatalf("%d decisions refused", len(refused))
		}
	}
	w.publish()
	return ids
}

func TestResultOfALostLeaseIsRefused(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	r := w.open("hello", "1.0", rules{invited: operators("alpha", "beta"), threshold: 2})
	b := build(t, "content", "hello.deb")
	w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
	w.evaluate()
	slow := w.claim(0)[0] // its lease ends at once
	fast := w.claim(time.Minute)[0]
	if slow.Fence == fast.Fence {
		t.Fatal("two leases have the same fence")
	}
	if err := w.writer.Expire(t.Context(), r.ID, slow.Fence, "late", "", false); !errors.Is(err, coordinator.ErrFenced) {
		t.Errorf("undecide with an old fence: %v, want ErrFenced", err)
	}
	if refused, err := w.writer.Decide(t.Context(), []coordinator.Decision{w.decision(slow)}); err != nil || len(refused) != 1 {
		t.Errorf("decision with an old fence: refused %v, %v", refused, err)
	}
	if refused, err := w.writer.Decide(t.Context(), []coordinator.Decision{w.decision(fast, fingerprint)}); err != nil || len(refused) != 0 {
		t.Fatalf("decision: refused %v, %v", refused, err)
	}
	w.publish()

	lost, err := w.writer.ClaimJobs(t.Context(), 1, 0)
	testkit.Check(t, err)
	held := w.jobs()
	if len(lost) != 1 || len(held) != 1 || held[0].Attempts != 2 {
		t.Fatalf("claimed %d and %d jobs", len(lost), len(held))
	}
	if err := w.writer.FinishJob(t.Context(), w.made(lost[0])); !errors.Is(err, coordinator.ErrFenced) {
		t.Errorf("signatures with an old fence: %v, want ErrFenced", err)
	}
	if err := w.writer.RetryJob(t.Context(), lost[0], "device away", time.Now()); !errors.Is(err, coordinator.ErrFenced) {
		t.Errorf("retry with an old fence: %v, want ErrFenced", err)
	}
	later := w.now().Add(time.Hour)
	testkit.Check(t, w.writer.RetryJob(t.Context(), held[0], "device away", later))
	if jobs := w.jobs(); len(jobs) != 0 {
		t.Error("a job is claimed before its back-off ends")
	}
	due, err := w.writer.NextDue(t.Context(), coordinator.TopicSign)
	if err != nil || due.Sub(later).Abs() > time.Millisecond {
		t.Errorf("next job due at %v, want %v, %v", due, later, err)
	}
}

// A signer that does not know of the first signature answers with another one.
func TestAnotherSignatureOfTheSameBytesIsRefused(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	b := build(t, "content", "hello.deb")
	for i, version := range []string{"1.0-amd64", "1.0-arm64"} {
		r := w.open("hello", version, rules{invited: operators("alpha", "beta"), threshold: 2})
		w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
		w.decide(r.ID, fingerprint)
		w.publish()
		job := w.jobs()[0]
		if i == 0 {
			testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(job)))
			continue
		}
		forgetful := job
		forgetful.Missing = []string{"hello.deb"}
		if err := w.writer.FinishJob(t.Context(), w.made(forgetful)); !errors.Is(err, coordinator.ErrExists) {
			t.Errorf("another signature: %v, want ErrExists", err)
		}
		if said, state := w.count(`SELECT count(*) FROM signatures_made`), w.state(r.ID); said != 1 || state != bus.StateLogged {
			t.Errorf("%d statements of signatures and state %s, want 1 and logged", said, state)
		}
		testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(job)))
	}
	if n := w.count(`SELECT count(*) FROM signatures`); n != 1 {
		t.Errorf("%d signatures, want 1", n)
	}
}

// Two releases with the same bytes: the earliest decision in the log is signed
// on, the other reuses its signature.
func TestSameBytesAreSignedOnce(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	rule := rules{invited: operators("alpha", "beta"), threshold: 2}
	b := build(t, "content", "hello_all.deb")
	var ids []attest.Digest
	for _, version := range []string{"1.0-amd64", "1.0-arm64"} {
		r := w.open("hello", version, rule)
		w.ingest(w.vote(r.ID, "alpha", b), w.vote(r.ID, "beta", b))
		w.decide(r.ID, fingerprint)
		ids = append(ids, r.ID)
	}
	w.publish()
	jobs := w.jobs()
	if len(jobs) != 1 || jobs[0].Release != ids[0] {
		t.Fatalf("%d jobs ready, want the earlier release's alone", len(jobs))
	}
	if due, err := w.writer.NextDue(t.Context(), coordinator.TopicSign); err != nil || !due.After(w.now()) {
		t.Errorf("the blocked job keeps the loop awake: due %v, %v", due, err)
	}
	testkit.Check(t, w.writer.RetryJob(t.Context(), jobs[0], "without its device", w.now()))
	if reason := w.view(ids[1]).Reason; !strings.HasSuffix(reason, ids[0].Short()+", which has the same bytes and is without its device") {
		t.Errorf("the later release waits with %q", reason)
	}
	testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(jobs[0])))
	jobs = w.jobs()
	if len(jobs) != 1 || jobs[0].Release != ids[1] || len(jobs[0].Missing) != 0 {
		t.Fatalf("then %+v, want the later release's with nothing missing", jobs)
	}
	parts, err := w.writer.Parts(t.Context(), ids[1])
	testkit.Check(t, err)
	if len(parts.Signatures) != 1 {
		t.Errorf("parts %+v, want the earlier release's signature", parts.Signatures)
	}
	earlier, err := w.writer.Parts(t.Context(), ids[0])
	testkit.Check(t, err)
	if diff := cmp.Diff(earlier.Signatures, parts.Signatures); diff != "" {
		t.Errorf("signatures of the two releases (-earlier +later):\n%s", diff)
	}
	if _, err := w.writer.DecisionByDigest(t.Context(), ids[0]); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("a decision that there is not: %v", err)
	}
	if d, err := w.writer.DecisionByDigest(t.Context(), jobs[0].Decision.Digest()); err != nil || d.LogIndex != jobs[0].LogIndex {
		t.Errorf("the later decision: %+v, %v", d, err)
	}
	testkit.Check(t, w.writer.FinishJob(t.Context(), w.made(jobs[0])))
	if n := w.count(`SELECT count(*) FROM signatures`); n != 1 {
		t.Errorf("%d signatures stored, want 1", n)
	}
	refusedWith(t, w.connect(""), restrictViolation, `
		INSERT INTO signatures (sha512, certificate, kind, signature, release) SELECT sha512, certificate, kind, 'another', release FROM signatures`)
}

// A worker may extend its lease just after it has stored its result. That must not delay the next step.
func TestStoringTheResultEndsEveryKindOfLease(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	ctx := t.Context()
	w.logged(1, fingerprint)
	releaseJob := w.jobs()[0]
	testkit.Check(t, w.writer.FinishJob(ctx, w.made(releaseJob)))
	index := w.request(randomFile(10))
	indexJob := w.claimIndex(index)
	testkit.Check(t, w.writer.DecideIndex(ctx, indexJob, w.indexDecision(index)))
	a := w.fileApproval("image", "monthly")
	testkit.Check(t, w.deliverApproval(a))
	approvedJob := w.claimApproval(a)
	testkit.Check(t, w.writer.DecideApproved(ctx, approvedJob, w.approvedDecision(a, a.At)))
	later := w.now().Add(time.Hour)
	for kind, err := range map[string]error{
		"release":  w.writer.RetryJob(ctx, releaseJob, "", later),
		"index":    w.writer.RetryIndex(ctx, indexJob, "", later, false),
		"approval": w.writer.RetryApproved(ctx, approvedJob, "", later, false),
	} {
		if !errors.Is(err, coordinator.ErrFenced) {
			t.Errorf("extending the lease of the %s: got %v, want ErrFenced", kind, err)
		}
	}
}
