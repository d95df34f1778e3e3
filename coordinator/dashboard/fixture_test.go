package dashboard_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"html"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMain(m *testing.M) { storetest.Main(m) }

// The default threshold and number of rebuilders in a fixture's policy.
const (
	threshold  = 3
	rebuilders = 4
)

// fixture is a real database that contains a policy, and a dashboard that reads it through
// the read-only role. Its methods write to the database as the coordinator would.
type fixture struct {
	t         testing.TB
	writer    *store.Writer
	reader    *store.Reader
	owner     *pgxpool.Pool // has privileges that no program has
	world     *evidencetest.World
	sequencer *sequencer.Sequencer
	server    *httptest.Server
	logged    *lockedBuffer
}

// lockedBuffer is a buffer for log output that is safe for concurrent use.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func newFixture(t testing.TB) *fixture { return newFixtureWith(t, 0) }

// newFixtureWith returns a fixture whose policy has the given number of witnesses.
func newFixtureWith(t testing.TB, witnesses int) *fixture {
	return fixtureOn(t, storetest.Borrow(t), witnesses)
}

// newLargeFixture returns a fixture with its own database, for a test that stores so many
// releases that the database cannot be reused.
func newLargeFixture(t testing.TB) *fixture { return fixtureOn(t, storetest.New(t), 0) }

func fixtureOn(t testing.TB, db storetest.Database, witnesses int, changes ...func(*policy.Policy)) *fixture {
	return fixtureOf(t, db, evidencetest.Options{Witnesses: witnesses}, changes...)
}

func fixtureOf(t testing.TB, db storetest.Database, o evidencetest.Options, changes ...func(*policy.Policy)) *fixture {
	now := attest.At(time.Now())
	o.Rebuilders, o.Threshold = rebuilders, threshold
	o.Change = func(p *policy.Policy) {
		p.Issued, p.Expires = now-3600, now+30*24*3600
		p.Suites[0].MaxDissent, p.Suites[0].Settle = 1, 1800
		for i := range p.Rebuilders {
			p.Rebuilders[i].ValidFrom, p.Rebuilders[i].ValidUntil = p.Issued, p.Expires
		}
		for _, change := range changes {
			change(p)
		}
	}
	h := &fixture{t: t, writer: db.Writer, reader: db.Reader, owner: db.Owner, logged: &lockedBuffer{}, world: evidencetest.New(t, o)}
	var err error
	h.sequencer, err = sequencer.New(h.writer, h.world.Log.Key, nil)
	testkit.Check(t, err)
	testkit.Check(t, h.writer.AddPolicy(t.Context(), 1, h.world.Version.Digest, h.world.Envelope, h.record(h.world.Envelope)))
	h.server = serve(t, h.reader, h.logged)
	return h
}

// serve serves the dashboard for r until the test ends.
func serve(t testing.TB, r dashboard.Reader, logTo io.Writer) *httptest.Server {
	board, err := dashboard.New(dashboard.Config{Reader: r, Logger: slog.New(slog.NewTextHandler(logTo, nil))})
	testkit.Check(t, err)
	server := httptest.NewServer(board.Handler())
	t.Cleanup(server.Close)
	return server
}

func (h *fixture) entry(e *attest.Envelope, key attest.SigningKey) coordinator.Entry {
	h.t.Helper()
	leaf, err := translog.Leaf(e, key.VerifierKey)
	testkit.Check(h.t, err)
	body, err := e.Encode()
	testkit.Check(h.t, err)
	return coordinator.Entry{Leaf: leaf, Bodies: map[attest.Digest][]byte{translog.BodyDigest(e): body}}
}

func (h *fixture) record(e *attest.Envelope) coordinator.Entry {
	h.t.Helper()
	return h.recordAs(attest.RecordPolicy, e)
}

func (h *fixture) recordAs(kind attest.RecordKind, e *attest.Envelope) coordinator.Entry {
	h.t.Helper()
	r, err := attest.NewRecord(h.world.Coordinator.Name(), kind, e)
	testkit.Check(h.t, err)
	sealed, err := r.Seal(h.world.Coordinator)
	testkit.Check(h.t, err)
	entry := h.entry(sealed, h.world.Coordinator)
	entry.Bodies[e.Digest()], err = e.Encode()
	testkit.Check(h.t, err)
	return entry
}

// open opens attempt 1 of a request.
func (h *fixture) open(source, version string) coordinator.NewRelease {
	h.t.Helper()
	return h.claim(source, version, nil)
}

// claim submits a request and opens its first attempt. The argument claim may be nil. If it
// lists files, the request marks the claim as public.
func (h *fixture) claim(source, version string, claim *attest.Claim, changes ...func(*attest.Request)) coordinator.NewRelease {
	h.t.Helper()
	r := attest.Request{
		Publisher: h.world.Publisher.Name(), Suite: evidencetest.Suite, Source: source, Version: version, Architecture: "amd64",
		Recipe: attest.Recipe{Backend: "command", Sources: []attest.Source{{Name: "s.tar", SHA256: attest.SHA256([]byte(source + version)), Size: 1}}},
	}
	if claim != nil {
		r.Claim, r.ClaimPublic = claim.Digest(), claim.Files != nil
	}
	for _, change := range changes {
		change(&r)
	}
	request, err := r.Seal(h.world.Publisher)
	testkit.Check(h.t, err)
	_, _, err = h.writer.Enqueue(h.t.Context(), coordinator.Submission{Digest: request.Digest(), Envelope: request, Request: r, Claim: claim}, 1<<20, false)
	testkit.Check(h.t, err)
	return h.attempt(request, claim, 1)
}

func (h *fixture) attempt(request *attest.Envelope, claim *attest.Claim, attempt int) coordinator.NewRelease {
	h.t.Helper()
	now, err := h.writer.Now(h.t.Context())
	testkit.Check(h.t, err)
	o := attest.Opening{
		Coordinator: h.world.Coordinator.Name(), Request: request.Digest(), Policy: h.world.Version.Digest, PolicySerial: h.world.Version.Serial, Attempt: attempt,
		Opened: attest.At(now), Deadline: attest.At(now.Add(time.Hour)),
	}
	_, _ = rand.Read(o.Nonce[:])
	e, err := o.Seal(h.world.Coordinator)
	testkit.Check(h.t, err)
	n := coordinator.NewRelease{
		ID: e.Digest(), Opening: o, Envelope: e, Entry: h.entry(e, h.world.Coordinator), Suite: evidencetest.Suite,
		Operators: rebuilders, Threshold: h.world.Policy.Suites[0].Threshold, Retries: h.world.Policy.Suites[0].Retries,
	}
	r, err := attest.ParseRequest(request.Payload)
	testkit.Check(h.t, err)
	waits := coordinator.Judge(h.world.Version, coordinator.Case{Case: policy.Case{Request: r, RequestDigest: request.Digest(), Opening: o, Release: n.ID, Claim: claim}}, o.Opened)
	n.Reason, n.Due = waits.Reason, waits.Due
	n.Entry.Bodies[request.Digest()], err = request.Encode()
	testkit.Check(h.t, err)
	for i, key := range h.world.Rebuilders {
		n.Invited = append(n.Invited, coordinator.Invited{Rebuilder: key.Name(), Operator: h.world.Policy.Rebuilders[i].Operator})
	}
	testkit.Check(h.t, h.writer.Open(h.t.Context(), n))
	return n
}

// built is the result of a build.
type built struct {
	artifacts attest.Artifacts
	states    []attest.State
	set       attest.Digest
}

func build(t testing.TB, content string, names ...string) built {
	t.Helper()
	var b built
	for _, name := range names {
		a, state, err := attest.HashArtifact(strings.NewReader(name+content), name, "deb")
		testkit.Check(t, err)
		b.artifacts, b.states = append(b.artifacts, a), append(b.states, state)
	}
	b.artifacts.Sort()
	var err error
	b.set, err = b.artifacts.SetDigest()
	testkit.Check(t, err)
	return b
}

// vote stores a vote of the i-th rebuilder for b.
func (h *fixture) vote(release attest.Digest, i int, b built) {
	h.t.Helper()
	h.ingest(i, attest.Rebuild{Release: release, Outcome: attest.Built, Set: b.set}, b)
}

// report stores a failure statement of the i-th rebuilder.
func (h *fixture) report(release attest.Digest, i int, outcome attest.Outcome) {
	h.t.Helper()
	h.ingest(i, attest.Rebuild{Release: release, Outcome: outcome, Source: attest.SHA256([]byte("source"))}, built{})
}

func (h *fixture) ingest(i int, r attest.Rebuild, b built) {
	h.t.Helper()
	key := h.world.Rebuilders[i]
	r.Rebuilder, r.Isolation, r.Started, r.Finished = key.Name(), attest.IsolationUID, 1700000000, 1700000100
	_, _ = rand.Read(r.Log[:])
	e, err := r.Seal(key)
	testkit.Check(h.t, err)
	d, err := h.writer.Ingest(h.t.Context(), []coordinator.Incoming{{
		Statement: e.Digest(), Envelope: e, Rebuild: r, Operator: h.world.Policy.Rebuilders[i].Operator, Artifacts: b.artifacts, States: b.states,
	}})
	testkit.Check(h.t, err)
	if len(d) != 1 || d[0] != coordinator.Counted && d[0] != coordinator.Contradicts && d[0] != coordinator.Late {
		h.t.Fatalf("dispositions %v, want it kept", d)
	}
}

// evaluate judges all releases that are due or soon will be, as the coordinator does.
func (h *fixture) evaluate() { h.evaluateAt(0) }

// expire evaluates all pending releases as if the deadline of release had passed.
func (h *fixture) expire(release attest.Digest) {
	h.t.Helper()
	r, err := h.writer.Release(h.t.Context(), release)
	testkit.Check(h.t, err)
	h.evaluateAt(r.Deadline.Add(time.Minute))
}

func (h *fixture) evaluateAt(late attest.Time) {
	h.t.Helper()
	h.makeDue("due_at")
	_, err := h.writer.EvaluateDue(h.t.Context(), 100, func(c coordinator.Case, at attest.Time) coordinator.Transition {
		return coordinator.Judge(h.world.Version, c, max(at, late))
	})
	testkit.Check(h.t, err)
}

// reword updates the explanations of releases that received late statements.
func (h *fixture) reword() {
	h.t.Helper()
	h.makeDue("reword_at")
	_, err := h.writer.Reword(h.t.Context(), 100, func(c coordinator.Case, at attest.Time) coordinator.Transition {
		return coordinator.Judge(h.world.Version, c, at)
	})
	testkit.Check(h.t, err)
}

// makeDue sets the due time in column to now for all releases that have one, so that
// delayed work runs at once.
func (h *fixture) makeDue(column string) {
	h.t.Helper()
	_, err := h.owner.Exec(h.t.Context(), "UPDATE reprosign.releases SET "+column+" = now() WHERE "+column+" IS NOT NULL")
	testkit.Check(h.t, err)
}

func (h *fixture) requestOf(release attest.Digest) *attest.Envelope {
	h.t.Helper()
	r, err := h.writer.Release(h.t.Context(), release)
	testkit.Check(h.t, err)
	return r.Body
}

// decide stores the decision of every release that has enough votes.
func (h *fixture) decide() {
	h.t.Helper()
	h.evaluate()
	closed, err := h.writer.ClaimUndecided(h.t.Context(), 100, time.Minute)
	testkit.Check(h.t, err)
	for _, u := range closed {
		set, err := u.Artifacts.SetDigest()
		testkit.Check(h.t, err)
		d := attest.Decision{
			Signer: h.world.Signer.Name(), Release: u.Release, Request: u.RequestDigest, Policy: h.world.Version.Digest, PolicySerial: h.world.Version.Serial,
			Decided: u.Terms.Opened + 5, Ground: attest.GroundQuorum, Set: set, Artifacts: attest.AgreedOf(u.Artifacts),
			Threshold: h.world.Policy.Suites[0].Threshold, Operators: rebuilders, Blind: true,
		}
		for _, e := range u.Votes {
			d.Votes = append(d.Votes, e.Digest())
		}
		e, err := d.Seal(h.world.Signer)
		testkit.Check(h.t, err)
		refused, err := h.writer.Decide(h.t.Context(), []coordinator.Decision{{
			Release: u.Release, Fence: u.Fence, Envelope: e, Decision: d, Entry: h.entry(e, h.world.Signer),
			Certificates: []string{h.world.Certificate.Fingerprint()},
		}})
		testkit.Check(h.t, err)
		if len(refused) > 0 {
			h.t.Fatalf("decision refused: %v", refused)
		}
	}
}

// withdraw stores the publisher's withdrawal of n.
func (h *fixture) withdraw(n coordinator.NewRelease) {
	h.t.Helper()
	w := attest.Withdrawal{Role: attest.RolePublisher, By: h.world.Publisher.Name(), Release: n.ID, Reason: "wrong branch", At: n.Opening.Opened}
	e, err := w.Seal(h.world.Publisher)
	testkit.Check(h.t, err)
	testkit.Check(h.t, h.writer.Withdraw(h.t.Context(), e.Digest(), w, e, h.record(e)))
}

// announce marks the pending release events as published, as the coordinator does.
func (h *fixture) announce() {
	h.t.Helper()
	events, err := h.writer.UnpublishedEvents(h.t.Context(), 1000)
	testkit.Check(h.t, err)
	sequences := make([]int64, len(events))
	for i, e := range events {
		sequences[i] = e.Sequence
	}
	testkit.Check(h.t, h.writer.EventsPublished(h.t.Context(), sequences))
}

// catalogue updates the package catalog and its counts, as the coordinator does.
func (h *fixture) catalogue() {
	h.t.Helper()
	_, err := h.writer.Catalogue(h.t.Context(), 100, coordinator.Describe)
	testkit.Check(h.t, err)
	_, err = h.writer.Rank(h.t.Context(), 1000)
	testkit.Check(h.t, err)
}

// publish integrates the log and publishes its checkpoint.
func (h *fixture) publish() {
	h.t.Helper()
	testkit.Check(h.t, h.sequencer.Drain(h.t.Context()))
}

// unpublished is a store that fails to publish any checkpoint.
type unpublished struct{ *store.Writer }

var errUnpublished = errors.New("checkpoint lost")

func (unpublished) Publish(context.Context, coordinator.Tree, []byte) error { return errUnpublished }

// integrate puts all entries into the tree and publishes no checkpoint.
func (h *fixture) integrate() {
	h.t.Helper()
	s, err := sequencer.New(unpublished{h.writer}, h.world.Log.Key, nil)
	testkit.Check(h.t, err)
	if err := s.Drain(h.t.Context()); !errors.Is(err, errUnpublished) {
		h.t.Fatalf("integrating without publishing: %v", err)
	}
}

// sign finishes the pending signing jobs with dummy signatures, which suffice because the
// dashboard does not parse them.
func (h *fixture) sign() {
	h.t.Helper()
	jobs, err := h.writer.ClaimJobs(h.t.Context(), 100, time.Minute)
	testkit.Check(h.t, err)
	for _, j := range jobs {
		s := attest.SignaturesMade{
			Signer: h.world.Signer.Name(), Release: j.Release, Decision: j.Decision.Digest(), LogIndex: j.LogIndex,
			Certificate: j.Certificate, Kind: attest.DetachedBinary,
		}
		made := coordinator.Made{
			Job: j, Signatures: map[string][]byte{}, Certificate: h.world.Certificate.Binary(), Evidence: []byte(`{"evidence":"of ` + j.Release.String() + `"}`),
		}
		for _, a := range j.Artifacts {
			if attest.IsDerived(a.Name) {
				continue
			}
			made.Signatures[a.Name] = signatureOf(a)
			s.Signatures = append(s.Signatures, attest.ArtifactSignature{Artifact: a.Name, SHA512: a.SHA512, Signature: attest.SHA256(signatureOf(a))})
		}
		e, err := s.Seal(h.world.Signer)
		testkit.Check(h.t, err)
		entry := h.entry(e, h.world.Signer)
		made.Envelope, made.Entry = e, &entry
		testkit.Check(h.t, h.writer.FinishJob(h.t.Context(), made))
	}
}

func signatureOf(a attest.Artifact) []byte { return []byte("signature of " + a.SHA512.String()) }

// signed takes a release of hello from the request to the signature. Three rebuilders vote
// for b. If last is not nil, it is called before the decision, so that it can add the
// fourth rebuilder's statement.
func (h *fixture) signed(version string, b built, last func(attest.Digest)) coordinator.NewRelease {
	h.t.Helper()
	n := h.open("hello", version)
	for i := range threshold {
		h.vote(n.ID, i, b)
	}
	if last != nil {
		last(n.ID)
	}
	h.decide()
	h.publish()
	h.sign()
	h.publish()
	return n
}

// httpResponse is an HTTP response whose body has been read.
type httpResponse struct {
	status int
	header http.Header
	body   string
}

// get sends a GET request to the dashboard, and does not follow redirects. headers are
// pairs of name and value.
func (h *fixture) get(path string, headers ...string) httpResponse {
	h.t.Helper()
	return sendRequest(h.t, h.server, http.MethodGet, path, headers...)
}

func sendRequest(t testing.TB, server *httptest.Server, method, path string, headers ...string) httpResponse {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, server.URL+path, nil)
	testkit.Check(t, err)
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	// The default transport would request gzip and decompress it transparently.
	client := &http.Client{
		Transport:     &http.Transport{DisableCompression: true, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Do(r)
	testkit.Check(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	testkit.Check(t, err)
	return httpResponse{response.StatusCode, response.Header, string(body)}
}

// page returns the body of path, and fails the test unless the status is 200.
func (h *fixture) page(path string) string {
	h.t.Helper()
	a := h.get(path)
	if a.status != http.StatusOK {
		h.t.Fatalf("%s: status %d: %s", path, a.status, a.body)
	}
	return a.body
}

// decode is like page, but decodes the body as JSON.
func decode[T any](h *fixture, path string) T {
	h.t.Helper()
	var value T
	testkit.Check(h.t, json.Unmarshal([]byte(h.page(path)), &value))
	return value
}

// wantText fails the test unless body contains all texts after HTML unescaping.
func wantText(t testing.TB, body string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(html.UnescapeString(body), text) {
			t.Errorf("%q is missing in:\n%.12000s", text, body)
			return
		}
	}
}

// wantNoText fails the test if the raw body contains any of texts.
func wantNoText(t testing.TB, body string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if i := strings.Index(body, text); i >= 0 {
			t.Errorf("%q stands in: …%.200s", text, body[max(0, i-80):])
		}
	}
}

var _ dashboard.Reader = (*store.Reader)(nil)
