package cycle_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAnIndexIsSignedWhenAllItsFilesAreThere(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
	x := harness.WriteIndex(0, harness.PackageNamed("hello"))
	q := a.Submission(t, x)
	a.Upload(t, x.Release)
	if r := a.SubmitIndex(t, q); !slices.Equal(r.Missing, []attest.Digest{attest.SHA256([]byte(x.List))}) {
		t.Fatalf("%v is missing, want the list of packages", r.Missing)
	}
	a.Upload(t, x.List)
	// As the commands do: there is no verdict before the first checkpoint has the policy.
	a.PublisherConn.RepeatUntil(time.Now().Add(testkit.Patience))
	checked, err := a.PublisherConn.CheckIndex(t.Context(), a.Publisher.Name(), q)
	if err != nil || checked.Verdict == nil || checked.Verdict.Packages != 1 || len(checked.Verdict.Uncovered) != 1 {
		t.Fatalf("verdict %+v, %v", checked.Verdict, err)
	}
	if _, err := a.PublisherConn.Status(t.Context(), bus.StatusRequest{Index: checked.Request}); bus.KindOf(err) != bus.KindNotFound {
		t.Errorf("status of an index that was only checked: %v, want not found", err)
	}
	a.WantSigned(t, x, a.AwaitIndex(t, a.SubmitIndex(t, q).Request, bus.IndexSigned))
	a.WantSigned(t, x, a.AwaitIndex(t, a.SubmitIndex(t, q).Request, bus.IndexSigned)) // the same request
	next := harness.WriteIndex(1, harness.PackageNamed("hello"), harness.PackageNamed("world"))
	a.WantSigned(t, next, a.AwaitIndex(t, a.RequestIndex(t, next), bus.IndexSigned))
	if made := a.IndexDevice.Made.Load(); made != 4 {
		t.Errorf("the device made %d signatures, want two on each index", made)
	}
}

// The signer reads the lists once more before the next index. Those that no request
// names would be gone by then, and nobody might have them.
func TestARequestNamesAllThatTheSignerReads(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
	x := harness.WriteIndex(0, harness.PackageNamed("hello"))
	a.Upload(t, x.Release, x.List)
	q := a.Submission(t, x)
	q.Files = q.Files[:1]
	if _, err := a.PublisherConn.Submit(t.Context(), a.Publisher.Name(), bus.SubmitRequest{Index: &q}); bus.KindOf(err) != bus.KindInvalid || !strings.Contains(err.Error(), "main/binary-amd64/Packages") {
		t.Errorf("a request without the list of packages: %v", err)
	}
}

func TestAnIndexThatBreaksItsRuleIsRefusedByName(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexAll, harness.Options{})
	hello := harness.PackageNamed("hello")
	x := harness.WriteIndex(0, hello)
	s := a.AwaitIndex(t, a.RequestIndex(t, x), bus.IndexRefused)
	if !strings.Contains(s.Reason, "hello_1.0_amd64.deb") || s.Verdict == nil || s.Verdict.Refused != 1 || a.IndexDevice.Made.Load() != 0 {
		t.Fatalf("refused because of %q, verdict %+v, %d signatures", s.Reason, s.Verdict, a.IndexDevice.Made.Load())
	}
	now := attest.At(time.Now())
	approval, err := attest.Approval{
		Kind: attest.ApprovalListing, Digests: []attest.Digest{attest.SHA256([]byte(hello.Content))}, Reason: "firmware", At: now, Until: now.Add(time.Hour),
	}.Seal(a.Admins[0])
	testkit.Check(t, err)
	if _, err := a.PublisherConn.Withdraw(t.Context(), bus.WithdrawRequest{Approval: approval}); bus.KindOf(err) != bus.KindDenied {
		t.Errorf("exempted by one admin: %v, want denied", err)
	}
	testkit.Check(t, approval.AddSignature(a.Admins[1]))
	for range 2 { // saying it again changes nothing
		if _, err := a.PublisherConn.Withdraw(t.Context(), bus.WithdrawRequest{Approval: approval}); err != nil {
			t.Fatal(err)
		}
	}
	a.WantLogged(t, approval.Digest())
	s = a.AwaitIndex(t, a.RequestIndex(t, x), bus.IndexSigned)
	a.WantSigned(t, x, s)
	if s.Verdict.Exempt != 1 {
		t.Errorf("verdict %+v, want the package exempt", s.Verdict)
	}
}

func TestOnlyItsPublishersRequestAnIndex(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{Change: nil})
	x := harness.WriteIndex(0)
	q := a.Submission(t, x)
	refused := func(what string, want bus.Kind, r bus.SubmitRequest) {
		t.Helper()
		if _, err := a.PublisherConn.Submit(t.Context(), a.Publisher.Name(), r); bus.KindOf(err) != want {
			t.Errorf("%s: %v, want %s", what, err, want)
		}
	}
	other, err := attest.IndexRequest{Publisher: a.Publisher.Name(), Suite: evidencetest.Suite, Index: "other", File: attest.IndexFile{SHA256: attest.Digest{1}, SHA512: attest.Digest512{1}, Size: 1}}.Seal(a.Publisher)
	testkit.Check(t, err)
	refused("another index", bus.KindDenied, bus.SubmitRequest{Index: &bus.IndexSubmission{Request: other, Files: q.Files}})
	refused("without the index itself", bus.KindInvalid, bus.SubmitRequest{Index: &bus.IndexSubmission{Request: q.Request, Files: q.Files[1:]}})
	refused("with a piece", bus.KindInvalid, bus.SubmitRequest{Index: &q, Piece: &bus.Piece{}})
	refused("an empty piece", bus.KindInvalid, bus.SubmitRequest{Piece: &bus.Piece{PieceOf: bus.PieceOf{File: harness.RepositoryFile(x.Release)}}})
	forged := &bus.Piece{PieceOf: bus.PieceOf{File: harness.RepositoryFile(x.Release)}, Data: []byte(strings.ToUpper(x.Release))}
	refused("a wrong piece", bus.KindConflict, bus.SubmitRequest{Piece: forged})
}

// crashing is the store of coordinators that crash, once each, before or after each
// step of an index: what they asked for then happened, or not, and nobody hears of it.
type crashing struct {
	coordinator.Store

	left *crashes
}

type crashes struct {
	mu   sync.Mutex
	done map[string]bool
}

func (c *crashes) now(point string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done[point] {
		return nil
	}
	c.done[point] = true
	return fmt.Errorf("%w: crash %s", coordinator.ErrUnavailable, point)
}

func (c *crashes) around(step string, do func() error) error {
	if err := c.now("before " + step); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	return c.now("after " + step)
}

func (s crashing) ClaimIndexes(ctx context.Context, limit int, _ time.Duration) (jobs []coordinator.IndexJob, err error) {
	const soon = time.Second // others take over
	err = s.left.around("claiming", func() error {
		jobs, err = s.Store.ClaimIndexes(ctx, limit, soon)
		if len(jobs) == 0 {
			return err
		}
		if jobs[0].Decision == nil {
			return s.left.now("with the request in hand")
		}
		return s.left.now("with the decision in hand")
	})
	if err != nil {
		return nil, err
	}
	return jobs, nil
}

func (s crashing) DecideIndex(ctx context.Context, j coordinator.IndexJob, d coordinator.IndexDecision) error {
	return s.left.around("deciding", func() error { return s.Store.DecideIndex(ctx, j, d) })
}

func (s crashing) FinishIndex(ctx context.Context, j coordinator.IndexJob, x coordinator.SignedIndex) error {
	return s.left.around("signing", func() error { return s.Store.FinishIndex(ctx, j, x) })
}

func TestThePageOfRepositoriesSaysWhatIsReproduced(t *testing.T) {
	t.Parallel()
	a := harness.StartRepository(t, attest.IndexReport, harness.Options{})
	if empty := a.Page(t, "/indexes"); !strings.Contains(empty, "No index was signed yet") {
		t.Errorf("without an index:\n%s", empty)
	}
	a.AwaitIndex(t, a.RequestIndex(t, harness.WriteIndex(0, harness.PackageNamed("hello"), harness.PackageNamed("world"))), bus.IndexSigned)
	if text := a.Page(t, "/indexes"); !strings.Contains(text, "0 of 2 packages") || !strings.Contains(text, "2 not reproduced") {
		t.Errorf("the page says\n%s", text)
	}
	if said := a.Page(t, "/api/v1/indexes"); !strings.Contains(said, `"packages": 2`) || !strings.Contains(said, `"state": "signed"`) {
		t.Errorf("programs get %s", said)
	}
}
