package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// indexSigner takes the files of indexes as coordinators do, and signs each index that
// no problem is set for.
type indexSigner struct {
	mu        sync.Mutex
	pieces    map[attest.Digest][][]byte
	problems  []string // packages that must not be listed
	away      int      // how many more answers refuse with these problems; negative: all
	signed    map[attest.Digest]*evidencetest.Index
	swap      bool // gives the evidence of another index
	withdrawn bool // a package, since the index was signed: only a check finds it
	older     bool // refuses files databases
	late      int  // how many more indexes it refuses for their Date
	drops     int  // how many more times it drops the uploaded files before it answers
	t         testing.TB
}

// UploadPiece implements bus.Coordinator.
func (c *fakeCoordinator) UploadPiece(_ context.Context, _ string, p bus.Piece) *bus.Error {
	c.signing.with(func(s *indexSigner) {
		if s.pieces == nil {
			s.pieces, s.signed = map[attest.Digest][][]byte{}, map[attest.Digest]*evidencetest.Index{}
		}
		if s.pieces[p.File.SHA256] == nil {
			s.pieces[p.File.SHA256] = make([][]byte, p.File.Pieces())
		}
		s.pieces[p.File.SHA256][p.Number] = p.Data
	})
	return nil
}

// CheckIndex implements bus.Coordinator.
func (c *fakeCoordinator) CheckIndex(ctx context.Context, publisher string, q bus.IndexSubmission) (*bus.IndexSubmitted, *bus.Error) {
	return c.SubmitIndex(ctx, publisher, q)
}

// SubmitIndex implements bus.Coordinator.
func (c *fakeCoordinator) SubmitIndex(_ context.Context, _ string, q bus.IndexSubmission) (*bus.IndexSubmitted, *bus.Error) {
	s, w := &c.signing, c.fixture
	s.mu.Lock()
	defer s.mu.Unlock()
	r, err := attest.OpenIndexRequest(q.Request, w.Version.PublisherKey)
	if err != nil {
		return nil, bus.Errorf(bus.KindDenied, "%v", err)
	}
	if s.drops > 0 && len(s.pieces) > 0 {
		s.drops--
		clear(s.pieces)
	}
	out := &bus.IndexSubmitted{Request: q.Request.Digest(), Missing: s.missing(q.Files)}
	if len(out.Missing) > 0 {
		return out, nil
	}
	if err := s.read(w, r); err != nil {
		return nil, bus.Errorf(bus.KindDenied, "%v", err)
	}
	if s.away > 0 {
		s.away--
	}
	if q.Check {
		out.Verdict = s.verdict()
		if s.withdrawn {
			out.Verdict.Refused, out.Verdict.Problems = 1, []string{"a.deb: it was withdrawn"}
		}
		return out, nil
	}
	x := w.NewIndex()
	x.Content, x.Request = bytes.Join(s.pieces[r.File.SHA256], nil), r
	x.Decision.File = r.File
	s.signed[out.Request] = x.Sign(s.t)
	if x.SealedRequest.Digest() != out.Request {
		return nil, bus.Errorf(bus.KindInternal, "this world makes another request of it")
	}
	return out, nil
}

// missing returns which files are not there whole.
func (s *indexSigner) missing(files []bus.RepositoryFile) (missing []attest.Digest) {
	for _, f := range files {
		if attest.Digest(sha256.Sum256(bytes.Join(s.pieces[f.SHA256], nil))) != f.SHA256 {
			missing = append(missing, f.SHA256)
		}
	}
	return missing
}

// with runs do while nobody is answered.
func (s *indexSigner) with(do func(s *indexSigner)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do(s)
}

// refuse has the next answers name packages that must not be listed: so many, or all
// if it is negative.
func (s *indexSigner) refuse(answers int, problems ...string) {
	s.with(func(s *indexSigner) { s.problems, s.away = problems, answers })
}

// made returns how many indexes were signed.
func (s *indexSigner) made() (n int) {
	s.with(func(s *indexSigner) { n = len(s.signed) })
	return n
}

// read reads the index as the signer does.
func (s *indexSigner) read(w *fixture, r attest.IndexRequest) error {
	index := bytes.Join(s.pieces[r.File.SHA256], nil)
	if w.Options.Index == policy.IndexPacman {
		l, err := coverage.ReadPacman(bytes.NewReader(index))
		if err == nil && s.older && l.HasFileLists() {
			err = errors.New("give NAME.db, not NAME.files")
		}
		return err
	}
	release, err := repoindex.ParseRelease(index)
	if err == nil {
		_, err = coverage.ReadApt(release, func(f repoindex.File) (io.ReadCloser, error) {
			if f.Size > 0 && s.pieces[f.SHA256] == nil {
				return nil, repoindex.ErrMissing
			}
			return io.NopCloser(bytes.NewReader(bytes.Join(s.pieces[f.SHA256], nil))), nil
		}, nil)
	}
	return err
}

func (s *indexSigner) verdict() *bus.IndexVerdict {
	v := &bus.IndexVerdict{Rule: attest.IndexNew, Packages: 3, Covered: 2, Kept: 1, Uncovered: []string{"pool/o/old.deb: no decision\x1b[2J names it"}}
	if s.away != 0 {
		v.Covered, v.Refused, v.Problems = v.Covered-len(s.problems), len(s.problems), s.problems
	}
	return v
}

// IndexStatus implements bus.Coordinator.
func (c *fakeCoordinator) IndexStatus(_ context.Context, request attest.Digest, _ int) (*bus.IndexStatus, *bus.Error) {
	s := &c.signing
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.signed[request]
	if x == nil {
		return nil, errNotFound
	}
	status := &bus.IndexStatus{Request: request, Suite: x.Request.Suite, Index: x.Request.Index, SHA256: x.Request.File.SHA256, State: bus.IndexSigned, Verdict: s.verdict()}
	if status.Verdict.Refused > 0 {
		status.State, status.Reason = bus.IndexRefused, "packages are not covered"
	}
	if s.late > 0 {
		s.late--
		status.State, status.Verdict = bus.IndexRefused, nil
		status.Reason, status.Code = "its Date is taken", bus.CodeLaterDate
	}
	return status, nil
}

// IndexEvidence implements bus.Coordinator.
func (c *fakeCoordinator) IndexEvidence(_ context.Context, request attest.Digest) ([]byte, *bus.Error) {
	s := &c.signing
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.signed[request]
	if s.swap {
		x = x.World.NewIndex().Sign(s.t)
	}
	data, err := x.Bundle(s.t).Encode()
	if err != nil {
		return nil, bus.Errorf(bus.KindInternal, "%v", err)
	}
	return data, nil
}

// publisherFixture runs the command as the publisher of a repository, whose files are in dir.
type publisherFixture struct {
	*fakeCoordinator

	dir     string
	environ []string
}

func newPublisher(t *testing.T, format policy.IndexFormat) *publisherFixture {
	t.Helper()
	w := newFixtureWith(t, evidencetest.Options{Epoch: evidencetest.Recently(time.Now()), Index: format})
	p := &publisherFixture{fakeCoordinator: startCoordinator(t, w), dir: t.TempDir()}
	p.signing.t = t
	home := t.TempDir()
	testkit.Check(t, config.WriteSecretFile(filepath.Join(home, "seed"), w.seeds["publisher"]))
	testkit.Check(t, config.WriteKey(filepath.Join(home, "key"), evidencetest.Ed25519("publisher publisher")))
	trust, err := w.Envelope.Encode()
	write(t, filepath.Join(home, "trust.json"), trust, err)
	p.environ = []string{
		"REPROSIGN_NAME=publisher", "REPROSIGN_KEY=" + filepath.Join(home, "key"), "REPROSIGN_TRUST=" + filepath.Join(home, "trust.json"),
		"REPROSIGN_NATS_URL=" + p.url, "REPROSIGN_NATS_SEED=" + filepath.Join(home, "seed"),
	}
	return p
}

func write(t testing.TB, path string, data []byte, err error) {
	t.Helper()
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o755)
	}
	if err == nil {
		err = os.WriteFile(path, data, 0o644)
	}
	testkit.Check(t, err)
}

func read(t testing.TB, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	testkit.Check(t, err)
	return data
}

// run runs the command and returns what it prints.
func (p *publisherFixture) run(t *testing.T, status int, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if got := run(t.Context(), args, nil, &out, &out, p.environ); got != status {
		t.Fatalf("reprosign %s: exit status %d, want %d:\n%s", strings.Join(args, " "), got, status, &out)
	}
	return out.String()
}

// release writes a small repository, whose lists end so, and returns the path of its
// Release file. One list is longer than a piece.
func (p *publisherFixture) release(t *testing.T, ending string) string {
	t.Helper()
	var packages bytes.Buffer
	for i := range 4000 {
		fmt.Fprintf(&packages, "Package: p%d\nVersion: 1\nArchitecture: amd64\nFilename: pool/p%d_1_amd64.deb\nSize: 1\nSHA256: %x\n\n", i, i, sha256.Sum256([]byte{byte(i), byte(i >> 8)}))
	}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := z.Write(packages.Bytes())
	if err == nil {
		err = z.Close()
	}
	text := bytes.NewBufferString("Suite: stable\nDate: Fri, 02 Jan 2026 03:04:05 UTC\nSHA256:\n")
	for name, data := range map[string][]byte{
		"main/binary-amd64/Packages": packages.Bytes(), "main/binary-amd64/Packages.gz": packed.Bytes(), "main/binary-arm64/Packages": nil,
	} {
		write(t, filepath.Join(p.dir, name+ending), data, err)
		fmt.Fprintf(text, " %x %d %s\n", sha256.Sum256(data), len(data), name)
	}
	path := filepath.Join(p.dir, "Release"+ending)
	write(t, path, text.Bytes(), nil)
	return path
}

func TestFilesThatTheCoordinatorDropsAreUploadedAgain(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	p.signing.with(func(s *indexSigner) { s.drops = 1 })
	p.run(t, failure.OK, "index", "sign", p.release(t, ""))
	if n := p.signing.made(); n != 1 {
		t.Errorf("%d indexes were signed, want 1", n)
	}
}

func TestUploadsEndIfTheCoordinatorKeepsDroppingFiles(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	p.signing.with(func(s *indexSigner) { s.drops = 10 })
	out := p.run(t, failure.Failed, "index", "sign", p.release(t, ""))
	if !strings.Contains(out, "still missing at the coordinators") {
		t.Errorf("the error does not name the cause:\n%s", out)
	}
}

func TestIndexCheckBringsWhatIsMissingAndSignsNothing(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	const evil = "pool/e/evil_1_all.deb: no decision in the log names it"
	release := p.release(t, "")
	out := p.run(t, failure.OK, "index", "check", release)
	for _, want := range []string{"main of suite stable: 2 of 3 packages covered, 0 exempt, 1 listed before; rule: new\n", "uncovered: pool/o/old.deb: no decision"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in:\n%s", want, out)
		}
	}
	if strings.Contains(out, "\x1b") {
		t.Errorf("a package moves the cursor: %q", out)
	}
	p.signing.refuse(-1, evil)
	out = p.run(t, failure.Refused, "index", "check", release, "-o", "json")
	var result indexDocument
	if err := json.Unmarshal([]byte(out[:strings.Index(out, "\n}")+2]), &result); err != nil || result.Refused != 1 || !slices.Equal(result.Problems, []string{evil}) {
		t.Errorf("%v: %+v", err, result)
	}
	if p.signing.made() != 0 {
		t.Error("a check was taken for a request")
	}
	if entries, err := os.ReadDir(p.dir); err != nil || len(entries) != 2 {
		t.Errorf("the check left something: %v, %v", entries, err)
	}
}

func TestIndexSignWritesBesideARelease(t *testing.T) {
	t.Parallel()
	for _, ending := range []string{"", ".new"} { // as reprepro has it
		t.Run("Release"+ending, func(t *testing.T) {
			t.Parallel()
			p := newPublisher(t, policy.IndexApt)
			release := p.release(t, ending)
			if ending != "" { // the lists before, in their places
				write(t, filepath.Join(p.dir, "main/binary-amd64/Packages"), []byte("old"), nil)
			}
			p.run(t, failure.OK, "index", "sign", release)
			text, signature, err := openpgp.DecodeCleartext(read(t, filepath.Join(p.dir, "InRelease"+ending)))
			if err != nil || !bytes.Equal(text, read(t, release)) {
				t.Fatalf("InRelease: %v", err)
			}
			certificate := p.fixture.Certify(t, evidencetest.IndexName)
			if _, err := openpgp.VerifyText(certificate, signature, text); err != nil {
				t.Error(err)
			}
			detached, err := openpgp.Dearmor(read(t, filepath.Join(p.dir, "Release.gpg"+ending)))
			if err == nil {
				_, err = openpgp.Verify(certificate, detached, bytes.NewReader(text))
			}
			if err != nil {
				t.Errorf("Release.gpg: %v", err)
			}
			p.run(t, failure.OK, "verify", filepath.Join(p.dir, "InRelease"+ending), filepath.Join(p.dir, "InRelease.evidence.json"))
		})
	}
}

func TestIndexSignWritesBesideADatabase(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexPacman)
	database := filepath.Join(p.dir, "main.db.tar")
	write(t, database, make([]byte, 1024), nil)
	p.run(t, failure.OK, "index", "sign", database)
	p.run(t, failure.OK, "verify", database, database+".evidence.json", "--signature", database+".sig")
}

func TestIndexSignKeepsTheOldSignaturesIfThereAreNoNewOnes(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	release := p.release(t, "")
	old := filepath.Join(p.dir, "InRelease")
	write(t, old, []byte("old"), nil)
	for _, c := range []struct {
		name   string
		status int
		spoil  func()
		want   string
	}{
		{"refused", failure.Refused, func() { p.signing.refuse(-1, "evil.deb: not decided") }, "refused: evil.deb: not decided\n"},
		{"other evidence", failure.Unverified, func() { p.signing.with(func(s *indexSigner) { s.away, s.swap = 0, true }) }, "evidence not verified: file: "},
		{"no room", failure.Failed, func() {
			p.signing.with(func(s *indexSigner) { s.swap = false })
			write(t, filepath.Join(p.dir, "Release.gpg", "full"), nil, nil)
		}, "writing the signatures"},
		{"a list that is another", failure.Failed, func() { write(t, filepath.Join(p.dir, "main/binary-amd64/Packages"), []byte("newer"), nil) }, "does not match its checksum"},
	} {
		c.spoil()
		if out := p.run(t, c.status, "index", "sign", release); !strings.Contains(out, c.want) {
			t.Errorf("%s: no %q in:\n%s", c.name, c.want, out)
		}
		if got := read(t, old); string(got) != "old" {
			t.Errorf("%s: InRelease was replaced by %.80q", c.name, got)
		}
	}
}

func TestIndexSignWaitsForPackages(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	release := p.release(t, "")
	p.signing.refuse(-1, "new.deb: not decided")
	if out := p.run(t, failure.Timeout, "index", "sign", release, "--wait", "--timeout=1ms"); !strings.Contains(out, "error: still pending: ") {
		t.Errorf("after a time-out:\n%s", out)
	}
	p.signing.refuse(2, "new.deb: not decided") // the next answer refuses, the one after it does not
	p.run(t, failure.OK, "index", "sign", release, "--wait")
}

func TestWaitTakesTheListedPackagesOfAnIndex(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	found, err := submit.ExpandTargets([]string{p.release(t, "")}, false)
	targets := found.List
	if err != nil || len(targets) != 4000 || targets[7].Given != "pool/p7_1_amd64.deb" || targets[7].Digest != sha256.Sum256([]byte{7, 0}) {
		t.Errorf("%d targets, %v", len(targets), err)
	}
}

func TestIndexSignRefusesASignedIndexThatCheckRefusesNow(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	release := p.release(t, "")
	p.run(t, failure.OK, "index", "sign", release)
	p.signing.with(func(s *indexSigner) { s.withdrawn = true })
	for _, command := range []string{"check", "sign"} {
		if out := p.run(t, failure.Refused, "index", command, release); !strings.Contains(out, "refused: a.deb: it was withdrawn") {
			t.Errorf("index %s:\n%s", command, out)
		}
	}
}

// FileDecisions implements bus.ListedAPI.
func (c *fakeCoordinator) FileDecisions(context.Context, []string, []attest.Digest) ([]bus.FileDecision, *bus.Error) {
	return nil, nil
}

// ChangedFiles implements bus.ListedAPI.
func (c *fakeCoordinator) ChangedFiles(context.Context, []string, int64) (bus.Changes, *bus.Error) {
	return bus.Changes{All: true}, nil
}

// Notices implements bus.ListedAPI.
func (c *fakeCoordinator) Notices(context.Context, []string, int64) ([]bus.Notice, *bus.Error) {
	return nil, nil
}
