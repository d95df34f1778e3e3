package e2e_test

import (
	"context"
	"crypto/sha512"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer"
)

// archive is a house whose suite has a repository index.
type archive struct {
	*house

	device      *countingKey
	certificate *openpgp.Certificate
}

func newArchive(t *testing.T, rule attest.IndexRule, o houseOptions) *archive {
	t.Helper()
	certificate, device := another(t)
	o.also = []signer.Certificate{certificate}
	o.change = func(p *policy.Policy) { addIndex(p, rule, certificate.Certificate) }
	return &archive{newHouse(t, o), device, certificate.Certificate}
}

// addIndex gives the suite of a policy an index with a certificate of its own.
func addIndex(p *policy.Policy, rule attest.IndexRule, c *openpgp.Certificate) {
	suite := &p.Suites[0]
	suite.Indexes = []policy.Index{{Name: "main", Format: policy.IndexApt, Rule: rule, Publishers: []string{p.Publishers[0].Key.Name()}}}
	suite.Certificates = append(suite.Certificates, policy.Certificate{Fingerprint: c.Fingerprint(), Use: policy.UseIndex, Index: "main"})
	slices.SortFunc(suite.Certificates, func(a, b policy.Certificate) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
}

func packageNamed(name string) evidencetest.Package {
	return evidencetest.Package{Name: name, Version: "1.0", Content: "content of " + name}
}

// index is a Release file with the list of packages that it names.
type index struct{ release, list string }

func repositoryFile(content string) bus.RepositoryFile {
	return bus.RepositoryFile{SHA256: attest.SHA256([]byte(content)), Size: int64(len(content))}
}

func (a *archive) submission(t *testing.T, x index) bus.IndexSubmission {
	t.Helper()
	sealed, err := attest.IndexRequest{
		Publisher: a.Publisher.Name(), Suite: evidencetest.Suite, Index: "main",
		File: attest.IndexFile{SHA256: attest.SHA256([]byte(x.release)), SHA512: sha512.Sum512([]byte(x.release)), Size: int64(len(x.release))},
	}.Seal(a.Publisher)
	if err != nil {
		t.Fatal(err)
	}
	return bus.IndexSubmission{Request: sealed, Files: []bus.RepositoryFile{repositoryFile(x.release), repositoryFile(x.list)}}
}

func (a *archive) submitIndex(t *testing.T, q bus.IndexSubmission) *bus.IndexSubmitted {
	t.Helper()
	return a.ask(t, bus.SubmitRequest{Index: &q}).Index
}

// bring gives files to the coordinators, which have one piece each.
func (a *archive) bring(t *testing.T, files ...string) {
	t.Helper()
	for _, f := range files {
		piece := &bus.Piece{PieceOf: bus.PieceOf{File: repositoryFile(f)}, Data: []byte(f)}
		a.ask(t, bus.SubmitRequest{Piece: piece})
	}
}

// requestIndex brings an index and requests its signature.
func (a *archive) requestIndex(t *testing.T, x index) attest.Digest {
	t.Helper()
	a.bring(t, x.release, x.list)
	r := a.submitIndex(t, a.submission(t, x))
	if r.Missing != nil {
		t.Fatalf("%v is missing", r.Missing)
	}
	return r.Request
}

func (a *archive) awaitIndex(t *testing.T, request attest.Digest, state string) bus.IndexStatus {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	s, err := a.publisher.AwaitIndex(ctx, request)
	if err != nil || s.State != state {
		t.Fatalf("index is %s (%s), %v; want %s", s.State, s.Reason, err, state)
	}
	return s
}

// wantSigned wants both signatures on an index, and evidence that leads to them.
func (a *archive) wantSigned(t *testing.T, x index, s bus.IndexStatus) {
	t.Helper()
	if len(s.Signatures) != 2 || s.LogIndex == nil {
		t.Fatalf("%d signatures, want two and the decision's place in the log", len(s.Signatures))
	}
	if _, err := openpgp.VerifyText(a.certificate, s.Signatures[0].Signature, []byte(x.release)); err != nil {
		t.Error(err)
	}
	if _, err := openpgp.Verify(a.certificate, s.Signatures[1].Signature, strings.NewReader(x.release)); err != nil {
		t.Error(err)
	}
	r, err := a.publisher.Status(t.Context(), bus.StatusRequest{Index: s.Request, Evidence: true})
	if err != nil {
		t.Fatal(err)
	}
	bundle, err := evidence.ParseIndex(r.Evidence)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := evidence.VerifyIndex(bundle, evidence.Trust{Policy: a.Envelope}); err != nil {
		t.Error(err)
	}
}

// firstDate is fixed, so that the order of dates does not depend on how long a test takes.
var firstDate = attest.At(time.Now()) - 1000

// written returns an index whose Date is so many seconds after the first one's.
func written(after int, packages ...evidencetest.Package) index {
	release, list := evidencetest.Repository(firstDate+attest.Time(after), packages...)
	return index{release, list}
}

func TestAnIndexIsSignedWhenAllItsFilesAreThere(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexReport, houseOptions{})
	x := written(0, packageNamed("hello"))
	q := a.submission(t, x)
	a.bring(t, x.release)
	if r := a.submitIndex(t, q); !slices.Equal(r.Missing, []attest.Digest{attest.SHA256([]byte(x.list))}) {
		t.Fatalf("%v is missing, want the list of packages", r.Missing)
	}
	a.bring(t, x.list)
	// As the commands do: there is no verdict before the first checkpoint has the policy.
	a.publisher.RepeatUntil(time.Now().Add(patience))
	checked, err := a.publisher.CheckIndex(t.Context(), a.Publisher.Name(), q)
	if err != nil || checked.Verdict == nil || checked.Verdict.Packages != 1 || len(checked.Verdict.Uncovered) != 1 {
		t.Fatalf("verdict %+v, %v", checked.Verdict, err)
	}
	if _, err := a.publisher.Status(t.Context(), bus.StatusRequest{Index: checked.Request}); bus.KindOf(err) != bus.KindNotFound {
		t.Errorf("status of an index that was only checked: %v, want not found", err)
	}
	a.wantSigned(t, x, a.awaitIndex(t, a.submitIndex(t, q).Request, bus.IndexSigned))
	a.wantSigned(t, x, a.awaitIndex(t, a.submitIndex(t, q).Request, bus.IndexSigned)) // the same request
	next := written(1, packageNamed("hello"), packageNamed("world"))
	a.wantSigned(t, next, a.awaitIndex(t, a.requestIndex(t, next), bus.IndexSigned))
	if made := a.device.made.Load(); made != 4 {
		t.Errorf("the device made %d signatures, want two on each index", made)
	}
}

// The signer reads the lists once more before the next index. Those that no request
// names would be gone by then, and nobody might have them.
func TestARequestNamesAllThatTheSignerReads(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexReport, houseOptions{})
	x := written(0, packageNamed("hello"))
	a.bring(t, x.release, x.list)
	q := a.submission(t, x)
	q.Files = q.Files[:1]
	if _, err := a.publisher.Submit(t.Context(), a.Publisher.Name(), bus.SubmitRequest{Index: &q}); bus.KindOf(err) != bus.KindInvalid || !strings.Contains(err.Error(), "main/binary-amd64/Packages") {
		t.Errorf("a request without the list of packages: %v", err)
	}
}

func TestAnIndexThatBreaksItsRuleIsRefusedByName(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexAll, houseOptions{})
	hello := packageNamed("hello")
	x := written(0, hello)
	s := a.awaitIndex(t, a.requestIndex(t, x), bus.IndexRefused)
	if !strings.Contains(s.Reason, "hello_1.0_amd64.deb") || s.Verdict == nil || s.Verdict.Refused != 1 || a.device.made.Load() != 0 {
		t.Fatalf("refused because of %q, verdict %+v, %d signatures", s.Reason, s.Verdict, a.device.made.Load())
	}
	now := attest.At(time.Now())
	approval, err := attest.Approval{
		Kind: attest.ApprovalListing, Digests: []attest.Digest{attest.SHA256([]byte(hello.Content))}, Reason: "firmware", At: now, Until: now.Add(time.Hour),
	}.Seal(a.Admins[0])
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.publisher.Withdraw(t.Context(), bus.WithdrawRequest{Approval: approval}); bus.KindOf(err) != bus.KindDenied {
		t.Errorf("exempted by one admin: %v, want denied", err)
	}
	if err := approval.AddSignature(a.Admins[1]); err != nil {
		t.Fatal(err)
	}
	for range 2 { // saying it again changes nothing
		if _, err := a.publisher.Withdraw(t.Context(), bus.WithdrawRequest{Approval: approval}); err != nil {
			t.Fatal(err)
		}
	}
	a.eventually(t, "exemption in the log", func() bool {
		_, err := a.reader.Body(t.Context(), approval.Digest())
		return err == nil
	})
	s = a.awaitIndex(t, a.requestIndex(t, x), bus.IndexSigned)
	if a.wantSigned(t, x, s); s.Verdict.Exempt != 1 {
		t.Errorf("verdict %+v, want the package exempt", s.Verdict)
	}
}

func TestOnlyItsPublishersRequestAnIndex(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexReport, houseOptions{change: nil})
	x := written(0)
	q := a.submission(t, x)
	refused := func(what string, want bus.Kind, r bus.SubmitRequest) {
		t.Helper()
		if _, err := a.publisher.Submit(t.Context(), a.Publisher.Name(), r); bus.KindOf(err) != want {
			t.Errorf("%s: %v, want %s", what, err, want)
		}
	}
	other, err := attest.IndexRequest{Publisher: a.Publisher.Name(), Suite: evidencetest.Suite, Index: "other", File: attest.IndexFile{SHA256: attest.Digest{1}, SHA512: attest.Digest512{1}, Size: 1}}.Seal(a.Publisher)
	if err != nil {
		t.Fatal(err)
	}
	refused("another index", bus.KindDenied, bus.SubmitRequest{Index: &bus.IndexSubmission{Request: other, Files: q.Files}})
	refused("without the index itself", bus.KindInvalid, bus.SubmitRequest{Index: &bus.IndexSubmission{Request: q.Request, Files: q.Files[1:]}})
	refused("with a piece", bus.KindInvalid, bus.SubmitRequest{Index: &q, Piece: &bus.Piece{}})
	refused("an empty piece", bus.KindInvalid, bus.SubmitRequest{Piece: &bus.Piece{PieceOf: bus.PieceOf{File: repositoryFile(x.release)}}})
	forged := &bus.Piece{PieceOf: bus.PieceOf{File: repositoryFile(x.release)}, Data: []byte(strings.ToUpper(x.release))}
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

// page returns a page of the dashboard.
func (a *archive) page(t *testing.T, path string) string {
	t.Helper()
	board, err := dashboard.New(dashboard.Config{Reader: a.reader, Logger: logger(t)})
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	board.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, http.NoBody))
	if w.Code != http.StatusOK {
		t.Fatalf("%s: status %d\n%s", path, w.Code, w.Body)
	}
	return w.Body.String()
}

func TestThePageOfRepositoriesSaysWhatIsReproduced(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexReport, houseOptions{})
	if empty := a.page(t, "/indexes"); !strings.Contains(empty, "No index was signed yet") {
		t.Errorf("without an index:\n%s", empty)
	}
	a.awaitIndex(t, a.requestIndex(t, written(0, packageNamed("hello"), packageNamed("world"))), bus.IndexSigned)
	if text := a.page(t, "/indexes"); !strings.Contains(text, "0 of 2 packages") || !strings.Contains(text, "2 not reproduced") {
		t.Errorf("the page says\n%s", text)
	}
	if said := a.page(t, "/api/v1/indexes"); !strings.Contains(said, `"packages": 2`) || !strings.Contains(said, `"state": "signed"`) {
		t.Errorf("programs get %s", said)
	}
}

// awaitReason waits until an index waits for a reason.
func (a *archive) awaitReason(t *testing.T, request attest.Digest, reason string) {
	t.Helper()
	a.eventually(t, "an index that waits with "+reason, func() bool {
		r, err := a.publisher.Status(t.Context(), bus.StatusRequest{Index: request, WaitSeconds: 1})
		if err != nil || r.Index.State != bus.IndexWaiting {
			t.Fatalf("%+v, %v", r.Index, err)
		}
		return strings.Contains(r.Index.Reason, reason)
	})
}

// another returns a certificate of the signer beside the suite's first.
func another(t *testing.T) (signer.Certificate, *countingKey) {
	t.Helper()
	device := &countingKey{private: evidencetest.Ed25519("openpgp another")}
	c, err := openpgp.Certify(openpgp.NewCertificate{
		UserID: "another <another@example.org>", Created: (attest.At(time.Now()) - 3600).Time(), Lifetime: 1000 * time.Hour,
	}, device.private)
	if err != nil {
		t.Fatal(err)
	}
	return signer.Certificate{Certificate: c, Key: device}, device
}
