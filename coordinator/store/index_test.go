package store_test

import (
	"bytes"
	"crypto/rand"
	"crypto/sha512"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// file is a file of a repository.
type file []byte

func randomFile(size int) file {
	f := make(file, size)
	_, _ = rand.Read(f)
	return f
}

func (f file) named() bus.RepositoryFile {
	return bus.RepositoryFile{SHA256: attest.SHA256(f), Size: int64(len(f))}
}

func (f file) piece(number int) bus.Piece {
	from := number * bus.MaxPiece
	return bus.Piece{PieceOf: bus.PieceOf{File: f.named(), Number: number}, Data: f[from:min(from+bus.MaxPiece, len(f))]}
}

// bring stores all pieces of files.
func (w *fixture) bring(files ...file) {
	w.t.Helper()
	for _, f := range files {
		for n := range f.named().Pieces() {
			if wrong, err := w.writer.StorePiece(w.t.Context(), "publisher-1", f.piece(n)); wrong || err != nil {
				w.t.Fatalf("piece %d: wrong %v, %v", n, wrong, err)
			}
		}
	}
}

// missing tells which files are not there whole.
func (w *fixture) missing(files ...file) []attest.Digest {
	w.t.Helper()
	missing, err := w.writer.MissingFiles(w.t.Context(), namedFiles(files))
	testkit.Check(w.t, err)
	return missing
}

func namedFiles(files []file) []bus.RepositoryFile {
	var named []bus.RepositoryFile
	for _, f := range files {
		named = append(named, f.named())
	}
	return named
}

func TestAFileIsThereWhenAllItsPiecesAre(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	f, other := randomFile(2*bus.MaxPiece+7), randomFile(10)
	for _, n := range []int{2, 0, 0} {
		_, err := w.writer.StorePiece(t.Context(), "publisher-1", f.piece(n))
		testkit.Check(t, err)
	}
	if diff := cmp.Diff([]attest.Digest{f.named().SHA256, other.named().SHA256}, w.missing(f, other)); diff != "" {
		t.Errorf("missing without piece 1 (-want +got):\n%s", diff)
	}
	w.bring(f)
	if diff := cmp.Diff([]attest.Digest{other.named().SHA256}, w.missing(f, other)); diff != "" {
		t.Errorf("missing with all pieces of one (-want +got):\n%s", diff)
	}
	var read file
	for n := range f.named().Pieces() {
		data, err := w.writer.Piece(t.Context(), f.piece(n).PieceOf)
		testkit.Check(t, err)
		read = append(read, data...)
	}
	if !bytes.Equal(read, f) {
		t.Error("the file reads as another one")
	}
	if _, err := w.writer.Piece(t.Context(), other.piece(0).PieceOf); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("piece that nobody brought: %v, want ErrNotFound", err)
	}
}

func TestAWrongPieceBlocksNobody(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	f := randomFile(2 * bus.MaxPiece)
	forged := f.piece(0)
	forged.Data = randomFile(bus.MaxPiece)
	wrong, err := w.writer.StorePiece(t.Context(), "publisher-2", forged)
	testkit.Check(t, err)
	if wrong {
		t.Fatal("wrong before the file is whole")
	}
	wrong, err = w.writer.StorePiece(t.Context(), "publisher-1", f.piece(1))
	testkit.Check(t, err)
	if !wrong {
		t.Fatal("the file is taken with a piece of another one")
	}
	if n := w.count(`SELECT count(*) FROM index_pieces`); n != 0 {
		t.Errorf("%d pieces of a wrong file are left", n)
	}
	w.bring(f)
	if missing := w.missing(f); missing != nil {
		t.Errorf("%v is missing after it was brought again", missing)
	}
}

func TestFilesThatNobodyRequestsAreBoundedAndGoAfterADay(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	f := randomFile(10)
	w.bring(f)
	huge := bus.Piece{PieceOf: bus.PieceOf{File: bus.RepositoryFile{SHA256: attest.SHA256([]byte("huge")), Size: coordinator.MaxUnnamedFiles - 10}}, Data: randomFile(bus.MaxPiece)}
	_, err := w.writer.StorePiece(t.Context(), "publisher-1", huge)
	testkit.Check(t, err)
	more := randomFile(1)
	if _, err := w.writer.StorePiece(t.Context(), "publisher-1", more.piece(0)); !errors.Is(err, coordinator.ErrQuota) {
		t.Errorf("one byte too many: %v, want ErrQuota", err)
	}
	_, err = w.writer.StorePiece(t.Context(), "publisher-2", more.piece(0))
	testkit.Check(t, err)

	testkit.Check(t, w.writer.DropFiles(t.Context()))
	if missing := w.missing(f, more); missing != nil {
		t.Errorf("%v went at once", missing)
	}
	_, err = w.owner.Exec(t.Context(), `UPDATE index_files SET stored_at = stored_at - interval '25 hours' WHERE publisher = 'publisher-1'`)
	testkit.Check(t, err)
	testkit.Check(t, w.writer.DropFiles(t.Context()))
	if diff := cmp.Diff([]attest.Digest{f.named().SHA256}, w.missing(f, more)); diff != "" {
		t.Errorf("missing after a day (-want +got):\n%s", diff)
	}
	w.bring(more)
}

// Requests wait while the signer is away, and each keeps its files.
func TestFilesOfWaitingRequestsAreBoundedToo(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	begin := func(name string, size int64) error {
		_, err := w.writer.StorePiece(t.Context(), "publisher-1", bus.Piece{
			PieceOf: bus.PieceOf{File: bus.RepositoryFile{SHA256: attest.SHA256([]byte(name)), Size: size}}, Data: randomFile(bus.MaxPiece),
		})
		return err
	}
	for i := range coordinator.MaxFiles / coordinator.MaxUnnamedFiles {
		testkit.Check(t, begin(fmt.Sprint(i), coordinator.MaxUnnamedFiles))
		_, err := w.owner.Exec(t.Context(), `UPDATE index_files SET named = true`)
		testkit.Check(t, err)
	}
	if err := begin("more", 2*bus.MaxPiece); !errors.Is(err, coordinator.ErrQuota) {
		t.Errorf("more than may lie here: %v, want ErrQuota", err)
	}
}

func (w *fixture) newIndex(index file, lists ...file) coordinator.NewIndex {
	w.t.Helper()
	q := attest.IndexRequest{
		Publisher: "publisher-1", Suite: suite, Index: "main",
		File: attest.IndexFile{SHA256: attest.SHA256(index), SHA512: sha512.Sum512(index), Size: int64(len(index))},
	}
	e, err := q.Seal(ed(w.t, q.Publisher))
	testkit.Check(w.t, err)
	return coordinator.NewIndex{Digest: e.Digest(), Envelope: e, Request: q, Files: namedFiles(append(lists, index))}
}

// request brings the files of an index and requests it.
func (w *fixture) request(index file, lists ...file) coordinator.NewIndex {
	w.t.Helper()
	w.bring(append(lists, index)...)
	n := w.newIndex(index, lists...)
	missing, err := w.writer.RequestIndex(w.t.Context(), n)
	testkit.Check(w.t, err)
	if missing != nil {
		w.t.Fatalf("%v is missing", missing)
	}
	return n
}

func (w *fixture) claimIndexes(lease time.Duration) []coordinator.IndexJob {
	w.t.Helper()
	jobs, err := w.writer.ClaimIndexes(w.t.Context(), 100, lease)
	testkit.Check(w.t, err)
	return jobs
}

// claimIndex leases the one request that is ready.
func (w *fixture) claimIndex(n coordinator.NewIndex) coordinator.IndexJob {
	w.t.Helper()
	jobs := w.claimIndexes(time.Minute)
	if len(jobs) != 1 || jobs[0].Request != n.Digest {
		w.t.Fatalf("%d requests are ready, want the one that was made", len(jobs))
	}
	return jobs[0]
}

var verdict = bus.IndexVerdict{Rule: attest.IndexReport, Packages: 3, Covered: 2, Uncovered: []string{"hello: nothing covers it"}}

func (w *fixture) indexDecision(n coordinator.NewIndex) coordinator.IndexDecision {
	w.t.Helper()
	var previous []byte
	testkit.Check(w.t, w.owner.QueryRow(w.t.Context(), `SELECT (SELECT digest FROM index_decisions ORDER BY leaf DESC LIMIT 1)`).Scan(&previous))
	d := attest.IndexDecision{
		Signer: w.signer.Name(), Request: n.Digest, Policy: w.policy, PolicySerial: 1, Suite: suite, Index: n.Request.Index, File: n.Request.File,
		Rule: verdict.Rule, Decided: attest.At(w.now()), Counts: attest.Counts{Packages: verdict.Packages, Covered: verdict.Covered},
	}
	copy(d.Previous[:], previous)
	e, err := d.Seal(w.signer)
	testkit.Check(w.t, err)
	return coordinator.IndexDecision{Envelope: e, Decision: d, Entry: w.entry(e, w.signer), Verdict: verdict}
}

func (w *fixture) signedIndex(j coordinator.IndexJob) coordinator.SignedIndex {
	w.t.Helper()
	signature := []byte("signature on " + j.Decision.Digest().String())
	s := attest.IndexSigned{
		Signer: w.signer.Name(), Decision: j.Decision.Digest(), LogIndex: j.LogIndex, Certificate: fingerprint,
		Signatures: []attest.IndexSignature{{Kind: attest.DetachedBinary, Signature: attest.SHA256(signature)}},
	}
	e, err := s.Seal(w.signer)
	testkit.Check(w.t, err)
	return coordinator.SignedIndex{
		Fingerprint: fingerprint, Certificate: []byte("certificate"), Kinds: []attest.SignatureKind{attest.DetachedBinary},
		Signatures: [][]byte{signature}, Envelope: e, Entry: w.entry(e, w.signer), Evidence: []byte("{}"),
	}
}

func (w *fixture) decideIndex(n coordinator.NewIndex) {
	w.t.Helper()
	testkit.Check(w.t, w.writer.DecideIndex(w.t.Context(), w.claimIndex(n), w.indexDecision(n)))
}

func (w *fixture) signIndex(n coordinator.NewIndex) {
	w.t.Helper()
	w.decideIndex(n)
	w.publish()
	j := w.claimIndex(n)
	testkit.Check(w.t, w.writer.FinishIndex(w.t.Context(), j, w.signedIndex(j)))
}

func (w *fixture) index(n coordinator.NewIndex) *bus.IndexStatus {
	w.t.Helper()
	s, err := w.writer.Index(w.t.Context(), n.Digest)
	testkit.Check(w.t, err)
	return s
}

func TestAnIndexIsDecidedThenLoggedThenSigned(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	index, list := randomFile(10), randomFile(20)
	n := w.newIndex(index, list)
	w.bring(index)
	missing, err := w.writer.RequestIndex(t.Context(), n)
	testkit.Check(t, err)
	if diff := cmp.Diff([]attest.Digest{list.named().SHA256}, missing); diff != "" {
		t.Errorf("missing (-want +got):\n%s", diff)
	}
	if _, err := w.writer.Index(t.Context(), n.Digest); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("request without its files: %v, want that it was not stored", err)
	}
	for range 2 { // the same request
		w.request(index, list)
		n.Envelope = w.newIndex(index, list).Envelope
	}

	// Who is slow loses the lease, at each step, and stores nothing.
	slow := w.claimIndexes(0)[0]
	j := w.claimIndex(n)
	if err := w.writer.DecideIndex(t.Context(), slow, w.indexDecision(n)); !errors.Is(err, coordinator.ErrFenced) {
		t.Errorf("decision without a lease: %v, want ErrFenced", err)
	}
	decision := w.indexDecision(n)
	testkit.Check(t, w.writer.DecideIndex(t.Context(), j, decision))
	if ready := w.claimIndexes(0); len(ready) != 0 {
		t.Errorf("%d indexes are ready to be signed before the log shows their decision", len(ready))
	}
	w.publish()
	slow = w.claimIndexes(0)[0]
	j = w.claimIndex(n)
	if diff := cmp.Diff(decision.Envelope, j.Decision); diff != "" {
		t.Errorf("decision to sign (-stored +read):\n%s", diff)
	}
	signed := w.signedIndex(j)
	if err := w.writer.FinishIndex(t.Context(), slow, signed); !errors.Is(err, coordinator.ErrFenced) {
		t.Errorf("signatures without a lease: %v, want ErrFenced", err)
	}
	for range 2 { // also after an uncertain answer
		testkit.Check(t, w.writer.FinishIndex(t.Context(), j, signed))
	}
	want := &bus.IndexStatus{
		Request: n.Digest, Publisher: "publisher-1", Suite: suite, Index: "main", SHA256: index.named().SHA256, State: bus.IndexSigned, Reason: "signed",
		Verdict: &verdict, LogIndex: &j.LogIndex,
		Signatures: []bus.SignatureStatus{{Certificate: fingerprint, Kind: string(attest.DetachedBinary), Signature: signed.Signatures[0]}},
	}
	got := w.index(n)
	want.Requested = got.Requested
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("status (-want +got):\n%s", diff)
	}
	if bundle, err := w.writer.IndexEvidence(t.Context(), n.Digest); err != nil || !bytes.Equal(bundle, signed.Evidence) {
		t.Errorf("evidence: %q, %v", bundle, err)
	}
	w.publish()
	if entries := w.count(`SELECT count(*) FROM log_entries`); entries != 3 { // with the policy
		t.Errorf("the log has %d entries, want policy, decision and signatures", entries)
	}
	if ready := w.claimIndexes(0); len(ready) != 0 {
		t.Errorf("%d indexes are ready after all is signed", len(ready))
	}
}

func TestAnIndexIsReadyToBeSignedWhenACheckpointCoversItsDecision(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	n := w.request(randomFile(10))
	w.decideIndex(n)
	_, err := w.writer.Integrate(t.Context(), 100, func(old coordinator.Tree, leaves []tlog.Hash, _ func([]tlog.Tile) ([][]byte, error)) (coordinator.Tree, []coordinator.Tile, error) {
		return coordinator.Tree{Size: old.Size + int64(len(leaves)), Root: tlog.Hash{1}}, nil, nil
	})
	testkit.Check(t, err)
	tree, _, err := w.writer.Committed(t.Context())
	testkit.Check(t, err)
	testkit.Check(t, w.writer.Publish(t.Context(), coordinator.Tree{Size: tree.Size - 1}, []byte("note\n\n")))
	if ready := w.claimIndexes(0); len(ready) != 0 {
		t.Errorf("%d indexes are ready to be signed before", len(ready))
	}
	testkit.Check(t, w.writer.Publish(t.Context(), tree, []byte("note\n\n")))
	w.claimIndex(n)
}

func TestOfAnIndexOneRequestAtATimeIsInHandTheOldestFirst(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	first := w.request(randomFile(10))
	second := w.request(randomFile(10))
	j := w.claimIndex(first)
	if ready := w.claimIndexes(time.Minute); len(ready) != 0 {
		t.Fatal("the second is in hand beside the first")
	}
	testkit.Check(t, w.writer.EndIndex(t.Context(), j, "no", bus.CodeLaterDate, nil))
	w.signIndex(second)
	if s := w.index(first); s.State != bus.IndexRefused || s.Reason != "no" || s.Code != bus.CodeLaterDate {
		t.Errorf("the first is %s: %s (%s)", s.State, s.Reason, s.Code)
	}
	// What stood in its way may be gone: requested again, it waits again.
	w.request(randomFile(1))
	if missing, err := w.writer.RequestIndex(t.Context(), first); err != nil || missing != nil {
		t.Fatalf("%v is missing, %v", missing, err)
	}
	if s := w.index(first); s.State != bus.IndexWaiting {
		t.Errorf("the first, requested again, is %s", s.State)
	}
}

func TestADecisionFollowsOnTheNewestOne(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	index := randomFile(10)
	behind := w.indexDecision(w.newIndex(index))
	w.signIndex(w.request(randomFile(10)))
	n := w.request(index)
	j := w.claimIndex(n)
	if err := w.writer.DecideIndex(t.Context(), j, behind); !errors.Is(err, coordinator.ErrTooLate) {
		t.Errorf("decision of a signer that does not know the newest one: %v, want ErrTooLate", err)
	}
	testkit.Check(t, w.writer.DecideIndex(t.Context(), j, w.indexDecision(n)))
	w.publish()
	testkit.Check(t, w.writer.RetryIndex(t.Context(), w.claimIndex(n), "another came first", w.now(), true))
	if j := w.claimIndex(n); j.Decision != nil || j.Overtaken != 1 {
		t.Fatalf("asked for signatures, or others came before %d decisions, want a new decision after one", j.Overtaken)
	}
}

func TestOnlyTheNewestSignedIndexCanBeRequestedAgain(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	old := w.request(randomFile(10))
	w.signIndex(old)
	_, err := w.writer.RequestIndex(t.Context(), old)
	testkit.Check(t, err)
	w.signIndex(w.request(randomFile(11)))
	if _, err := w.writer.RequestIndex(t.Context(), old); !errors.Is(err, coordinator.ErrTooLate) {
		t.Errorf("after a later index: got %v, want %v", err, coordinator.ErrTooLate)
	}
}

func TestTheSignerCanReadTheIndexBeforeThisOne(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	oldest, before, now, next := randomFile(10), randomFile(11), randomFile(12), randomFile(13)
	shared, refused := randomFile(20), randomFile(14)
	there := func(want ...file) {
		t.Helper()
		testkit.Check(t, w.writer.DropFiles(t.Context()))
		for _, f := range []file{oldest, before, now, next, shared, refused} {
			_, err := w.writer.Piece(t.Context(), f.piece(0).PieceOf)
			if wanted := slices.ContainsFunc(want, func(w file) bool { return bytes.Equal(w, f) }); wanted != (err == nil) {
				t.Errorf("file of %d bytes: %v, want it there: %v", len(f), err, wanted)
			}
		}
	}
	w.signIndex(w.request(oldest, shared))
	there(oldest, shared)
	w.signIndex(w.request(before, shared))
	there(before, shared)
	n := w.request(refused)
	testkit.Check(t, w.writer.EndIndex(t.Context(), w.claimIndex(n), "no", "", nil))
	there(before, shared)
	// Decided and never signed, it may be what the next one follows on.
	n = w.request(now, shared)
	w.decideIndex(n)
	there(before, now, shared)
	w.publish()
	testkit.Check(t, w.writer.EndIndex(t.Context(), w.claimIndex(n), "a package was withdrawn", "", nil))
	there(before, now, shared)
	w.signIndex(w.request(next))
	there(next)
}

func TestThePublicFaceShowsIndexesThatTheLogShows(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	n := w.request(randomFile(10))
	face := w.connect("reprosign_dashboard")
	shown := func() (rows int) {
		t.Helper()
		testkit.Check(t, face.QueryRow(t.Context(), `SELECT count(*) FROM public_face.indexes`).Scan(&rows))
		return rows
	}
	w.decideIndex(n)
	if rows := shown(); rows != 0 {
		t.Errorf("%d indexes are shown before the log shows them", rows)
	}
	w.publish()
	j := w.claimIndex(n)
	testkit.Check(t, w.writer.FinishIndex(t.Context(), j, w.signedIndex(j)))
	var state, rule string
	var packages, covered int
	var index int64
	testkit.Check(t, face.QueryRow(t.Context(), `SELECT state, rule, packages, covered, log_index FROM public_face.indexes WHERE signed_at >= decided_at`).
		Scan(&state, &rule, &packages, &covered, &index))
	if state != bus.IndexSigned || rule != string(verdict.Rule) || packages != verdict.Packages || covered != verdict.Covered || index != j.LogIndex {
		t.Errorf("shown is: %s by rule %s, %d of %d covered, log entry %d", state, rule, covered, packages, index)
	}
	for _, table := range []string{"index_requests", "index_progress", "index_files", "index_pieces", "index_signed"} {
		refusedWith(t, face, insufficientPrivilege, `SELECT FROM reprosign.`+table)
	}
}

func TestExemptionsAreLoggedOnceAndUnderTheNewestPolicy(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	now := attest.At(w.now())
	a := attest.Approval{
		Kind: attest.ApprovalListing, Digests: []attest.Digest{attest.SHA256([]byte("firmware"))}, Reason: "cannot be built again", At: now, Until: now.Add(time.Hour),
	}
	e, err := a.Seal(ed(t, "admin"))
	testkit.Check(t, err)
	exempt := func(policy uint64) error {
		return w.writer.Exempt(t.Context(), e.Digest(), a, policy, w.record(attest.RecordApproval, e))
	}
	testkit.Check(t, exempt(1))
	if err := exempt(1); !errors.Is(err, coordinator.ErrExists) {
		t.Errorf("again: %v, want ErrExists", err)
	}
	w.addPolicy(2)
	if err := exempt(1); !errors.Is(err, coordinator.ErrTooLate) {
		t.Errorf("under an older policy: %v, want ErrTooLate", err)
	}
	const shown = `SELECT count(*) FROM public_face.index_exemptions`
	if n := w.count(shown); n != 0 {
		t.Errorf("%d exemptions are shown before the log shows them", n)
	}
	w.publish()
	if n := w.count(shown); n != 1 {
		t.Errorf("%d exemptions are shown, want 1", n)
	}
}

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
