package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// fakeCoordinator serves the coordinator's API on a real bus. Scripts select its responses
// by setting a scenario. It does little validation; the real coordinator is tested
// elsewhere.
type fakeCoordinator struct {
	bus.Coordinator // nil: the tests call only the methods defined here

	fixture *fixture
	url     string

	mu       sync.Mutex
	scenario scenario
	changed  chan struct{} // closed and replaced whenever the scenario changes
	waits    chan struct{} // receives a value for each status request that waits for a state
	// submitted holds the digests of the last "request" and "claim", for
	// wantSameSubmission.
	submitted map[string]attest.Digest

	requests  []bus.SubmitRequest              // accepted requests
	withdrawn []*attest.Envelope               // withdrawals in force
	exempt    map[attest.Digest]*attest.Period // the file that was exempted last
	policies  []*attest.Envelope               // submitted policies
	onPolicy  func(*attest.Envelope)
	onStatus  func()
	inquiries atomic.Int32 // counts the requests for differences in this scenario

	signing indexSigner // of repository indexes
}

var _ bus.Coordinator = (*fakeCoordinator)(nil)

// scenario determines the responses of a fakeCoordinator.
type scenario struct {
	release  *evidencetest.Release // the newest attempt; nil if no release is known
	state    bus.State
	final    bool
	evidence []byte
	source   string // if set, a false source name to report
	reason   string
	kind     policy.ReasonKind
	compares bool // the files differ from the published ones; the comparison is ready on the second request
	missing  bool // report the processes of the first two rebuilders as missing
	expires  bool // the release expires as soon as a client waits for it
	swapped  bool // return the task of another release
}

const waitTimeout = 30 * time.Second

// startCoordinator starts a bus for w's policy, and serves a fakeCoordinator on it until
// the test ends.
func startCoordinator(t testing.TB, w *fixture) *fakeCoordinator {
	t.Helper()
	var b bustest.Bus
	self := bus.Identity{Role: bus.RoleCoordinator, Name: "coordinator"}
	client := bus.Identity{Role: bus.RolePublisher, Name: "publisher"}
	b.SetSeed(t, self, w.seeds[self.Name])
	b.SetSeed(t, client, w.seeds[client.Name])
	b.StartBus(t, &w.Policy)
	c := &fakeCoordinator{
		fixture: w, url: b.URL,
		changed: make(chan struct{}), waits: make(chan struct{}, 1024), submitted: map[string]attest.Digest{},
	}
	conn := b.Connect(t, self)
	testkit.Background(t, func(ctx context.Context) error { return conn.ServeAPI(ctx, c) })
	b.AwaitCoordinator(t, client)
	return c
}

// set switches to the scenario with the given name, and wakes the status requests that are
// waiting.
func (c *fakeCoordinator) set(t testing.TB, name string) error {
	first, second := c.fixture.first, c.fixture.second
	bundle := func(r *evidencetest.Release) []byte {
		data, err := r.Bundle(t).Encode()
		testkit.Check(t, err)
		return data
	}
	scenes := map[string]scenario{
		"nothing":          {},
		"building":         {release: first, state: "building", reason: "1 of 3 operators agrees, 2 needed; waiting for operator-2, operator-3"},
		"agents-missing":   {release: first, state: "building", missing: true, reason: "waiting for operator-2, operator-3 until 12:00 UTC"},
		"expires":          {release: first, state: "building", expires: true},
		"agreed":           {release: first, state: "agreed"},
		"logged":           {release: first, state: "logged"},
		"signed":           {release: first, state: "signed", final: true, evidence: bundle(first)},
		"second-signed":    {release: second, state: "signed", final: true, evidence: bundle(second)},
		"second-building":  {release: second, state: "building"},
		"second-expired":   {release: second, state: "expired", final: true},
		"conflict":         {release: first, state: "conflict", final: true, kind: policy.ReasonOutOfReach, reason: "at most 1 of 3 operators can agree, 2 needed"},
		"differs":          {release: first, state: "conflict", final: true, compares: true, kind: policy.ReasonPublishedDiffers, reason: "a rebuilt file differs from the published one"},
		"expired":          {release: first, state: "expired", final: true, reason: "the deadline passed"},
		"expired-for-now":  {release: first, state: "expired", reason: "the deadline passed"},
		"swapped":          {release: first, state: "expired", final: true, swapped: true},
		"withdrawn":        {release: first, state: "withdrawn", final: true, reason: "tampered\x1b[2J source"},
		"held":             {release: first, state: "held", reason: "2 of 3 operators agree, but the suite allows no dissent"},
		"without-evidence": {release: first, state: "signed", final: true},
		"other-evidence":   {release: first, state: "signed", final: true, evidence: bundle(second)},
		"broken-evidence":  {release: first, state: "signed", final: true, evidence: []byte("{}")},
		"liar":             {release: first, state: "signed", final: true, evidence: bundle(first), source: "goodbye"},
	}
	s, ok := scenes[name]
	if !ok {
		return fmt.Errorf("no scene %q", name)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.waits) > 0 { // discard the signals of earlier scenarios
		<-c.waits
	}
	c.scenario = s
	c.inquiries.Store(0)
	close(c.changed)
	c.changed = make(chan struct{})
	return nil
}

// currentScenario returns the scenario and a channel that is closed when it changes.
func (c *fakeCoordinator) currentScenario() (scenario, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.scenario, c.changed
}

// Health implements bus.HealthAPI.
func (c *fakeCoordinator) Health(context.Context, bus.HealthRequest) (h bus.Health) {
	if s, _ := c.currentScenario(); s.missing {
		for _, name := range []string{"rebuilder-1", "rebuilder-2"} {
			h.Findings = append(h.Findings, health.Finding{Level: health.Warning, Topic: health.Agent, Name: name + "/a", Text: "process a of " + name + " is missing", Advice: "ask"})
		}
	}
	return h
}

var errNotFound = bus.Errorf(bus.KindNotFound, "no such release, or none that may be shown yet")

// Status implements bus.Coordinator.
func (c *fakeCoordinator) Status(ctx context.Context, q bus.StatusRequest) bus.StatusReply {
	if q.Items != nil {
		return bus.StatusReply{Items: &bus.Items{}}
	}
	c.mu.Lock()
	if c.onStatus != nil {
		c.onStatus()
	}
	withdrawn := !q.Artifact.IsZero() && slices.ContainsFunc(c.withdrawn, namesFile(q.Artifact))
	c.mu.Unlock()
	if withdrawn {
		return bus.StatusReply{Error: bus.Errorf(bus.KindConflict, "the file was withdrawn by admin admin-1: malware")}
	}
	if q.WaitFor != "" {
		c.waits <- struct{}{}
	}
	over := time.NewTimer(time.Duration(q.WaitSeconds) * time.Second)
	defer over.Stop()
	for {
		s, changed := c.currentScenario()
		if s.release == nil || !c.knows(s, q) {
			return bus.StatusReply{Error: errNotFound}
		}
		if s.expires && q.WaitFor != "" {
			s.state = "expired"
			s.final = true
		}
		if q.WaitFor == "" || s.final || bus.Reached(s.state, q.WaitFor) {
			return c.reply(s, q)
		}
		select {
		case <-changed:
		case <-over.C:
			return c.reply(s, q)
		case <-ctx.Done():
			return bus.StatusReply{Error: bus.Errorf(bus.KindUnavailable, "stopping")}
		}
	}
}

// knows reports whether q refers to the scenario's release or to an earlier attempt at it.
func (c *fakeCoordinator) knows(s scenario, q bus.StatusRequest) bool {
	if q.Source != "" {
		return s.release != nil && q.Source == evidencetest.Source
	}
	if !q.Artifact.IsZero() {
		return s.final && s.state == "signed" && (q.Artifact == s.release.Artifacts[0].SHA256 || q.Artifact == s.release.Artifacts[1].SHA256)
	}
	return q.Release == c.fixture.first.ID || q.Release == s.release.ID || q.Request == s.release.Request.Digest()
}

func (c *fakeCoordinator) reply(s scenario, q bus.StatusRequest) bus.StatusReply {
	r := &bus.ReleaseStatus{
		Release: s.release.ID, Request: s.release.Request.Digest(), Attempt: 1, Newest: s.release.ID,
		Suite: evidencetest.Suite, Source: evidencetest.Source, Version: evidencetest.Version, Architecture: evidencetest.Architecture,
		State: s.state, Final: s.final, Reason: s.reason, Code: policy.ReasonCode{Kind: s.kind},
		PolicySerial: 1, Policy: c.fixture.Version.Digest, Threshold: 2, Operators: 3,
		Opened: evidencetest.Opened, Deadline: evidencetest.Opened + 3600,
		Votes: []bus.VoteStatus{
			{Rebuilder: "rebuilder-1", Operator: "operator-1", View: "reported"},
			{Rebuilder: "rebuilder-2", Operator: "operator-2", View: "pending"},
			{Rebuilder: "rebuilder-3", Operator: "operator-3", View: "pending"},
		},
	}
	if s.source != "" {
		r.Source = s.source
	}
	if s.release == c.fixture.second {
		r.Attempt = 2
		if q.Release == c.fixture.first.ID {
			r.Release, r.Attempt, r.State, r.Final, r.Reason = c.fixture.first.ID, 1, "expired", false, "the deadline passed"
			reply := bus.StatusReply{Release: r}
			if q.Task {
				reply.Task = &bus.Task{Opening: c.fixture.first.Opening, Request: c.fixture.first.Request}
			}
			return reply
		}
	}
	if s.state == "signed" {
		for _, a := range s.release.Artifacts {
			r.Artifacts = append(r.Artifacts, bus.ArtifactStatus{Artifact: a, Signatures: []bus.SignatureStatus{{Certificate: "FPR", Kind: "detached-binary"}}})
		}
	}
	reply := bus.StatusReply{Release: r}
	switch {
	case q.Work:
		r.Votes[1].Now = "building"
	case q.Dashboard && s.compares:
		reply.Dashboard = "https://reprosign.example.org/"
	case q.Differences && s.compares:
		reply.Differences = comparedWithPublished(c.inquiries.Add(1) > 1)
		return reply
	case q.Task && s.swapped:
		reply.Task = &bus.Task{Opening: c.fixture.second.Opening, Request: c.fixture.second.Request}
	case q.Task:
		reply.Task = &bus.Task{Opening: s.release.Opening, Request: s.release.Request}
	}
	if q.Evidence {
		reply.Evidence = s.evidence
	}
	if q.Differences && s.state == "conflict" {
		reply.Differences = differing()
	}
	return reply
}

// ListReleases implements bus.Coordinator.
func (c *fakeCoordinator) ListReleases(_ context.Context, q bus.ListRequest) ([]*bus.ReleaseStatus, *bus.Error) {
	return c.list(q).List, nil
}

// SubmitPolicy implements bus.Coordinator.
func (c *fakeCoordinator) SubmitPolicy(_ context.Context, _ string, e *attest.Envelope) (attest.Digest, *bus.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.policies = append(c.policies, e)
	if c.onPolicy != nil {
		c.onPolicy(e)
	}
	return e.Digest(), nil
}

// Submit implements bus.Coordinator.
func (c *fakeCoordinator) Submit(_ context.Context, _ string, q bus.SubmitRequest) bus.SubmitReply {
	r, err := attest.OpenRequest(q.Request, c.fixture.Version.PublisherKey)
	if err == nil {
		err = c.fixture.Version.Admit(r)
	}
	if err != nil {
		return bus.SubmitReply{Error: &bus.Error{Kind: bus.KindDenied, Message: err.Error(), Code: reason.OfError(err)}}
	}
	if q.Claim != nil && !q.Claim.Matches(r.Claim) {
		return bus.SubmitReply{Error: bus.Errorf(bus.KindInvalid, "the claim does not open the salted digest")}
	}
	var missing []attest.Digest
	c.signing.with(func(s *indexSigner) { missing = s.missing(q.Files) })
	if len(missing) > 0 {
		return bus.SubmitReply{Missing: missing}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if q.Claim != nil {
		c.submitted["claim"] = q.Claim.Set
	}
	c.submitted["request"] = q.Request.Digest()
	c.requests = append(c.requests, q)
	if !r.Inputs.IsZero() { // retried: a release of its own, which nobody can see yet
		return bus.SubmitReply{Release: c.fixture.second.ID, Attempt: 1}
	}
	return bus.SubmitReply{Release: c.fixture.first.ID, Attempt: 1}
}

// Policies implements bus.Coordinator.
func (c *fakeCoordinator) Policies(_ context.Context, q bus.PolicyRequest) bus.PolicyReply {
	c.mu.Lock()
	defer c.mu.Unlock()
	after := []*attest.Envelope{}
	for _, e := range c.policies {
		if p, err := policy.Parse(e.Payload); err == nil && p.Serial > q.After {
			after = append(after, e)
		}
	}
	return bus.PolicyReply{Policies: after}
}

// Receipts implements bus.Coordinator.
func (c *fakeCoordinator) Receipts(context.Context, string, bus.ReceiptsRequest) bus.ReceiptsReply {
	return bus.ReceiptsReply{Error: bus.Errorf(bus.KindInvalid, "not in these tests")}
}

// Complain implements bus.Coordinator.
func (c *fakeCoordinator) Complain(context.Context, string, bus.ComplainRequest) bus.ComplainReply {
	return bus.ComplainReply{Error: bus.Errorf(bus.KindInvalid, "not in these tests")}
}

// Withdraw implements bus.Coordinator.
func (c *fakeCoordinator) Withdraw(_ context.Context, q bus.WithdrawRequest) bus.WithdrawReply {
	c.mu.Lock()
	defer c.mu.Unlock()
	w, err := attest.OpenWithdrawal(q.Withdrawal, c.fixture.Version.AuthorKey)
	if err != nil {
		return bus.WithdrawReply{Error: bus.Errorf(bus.KindDenied, "%v", err)}
	}
	if w.File.IsZero() && w.Release != c.fixture.first.ID {
		return bus.WithdrawReply{Error: errNotFound}
	}
	if w.File.IsZero() || !slices.ContainsFunc(c.withdrawn, namesFile(w.File)) {
		c.withdrawn = append(c.withdrawn, q.Withdrawal)
	}
	return bus.WithdrawReply{Release: w.Release}
}

// Exemption implements bus.Coordinator.
func (c *fakeCoordinator) Exemption(_ context.Context, file attest.Digest) (*attest.Period, *bus.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.exempt[file], nil
}

// SubmitApproval implements bus.Coordinator.
func (c *fakeCoordinator) SubmitApproval(_ context.Context, e *attest.Envelope) *bus.Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	admins := c.fixture.Version.Admins
	approval, err := attest.OpenApproval(e, admins.Keys, admins.Threshold)
	if err != nil {
		return bus.Errorf(bus.KindDenied, "%v", err)
	}
	if approval.Kind == attest.ApprovalListing {
		period := attest.Period{At: approval.At, Until: approval.Until}
		if before := c.exempt[approval.Digests[0]]; before != nil && before.Supersedes(period) {
			return bus.Errorf(bus.KindConflict, "a newer approval counts")
		}
		c.exempt = map[attest.Digest]*attest.Period{approval.Digests[0]: &period}
	}
	c.withdrawn = slices.DeleteFunc(c.withdrawn, func(w *attest.Envelope) bool { return slices.Contains(approval.Digests, w.Digest()) })
	return nil
}

// Withdrawable implements bus.Coordinator. It reports that two releases contain the first
// artifact; the second belongs to another publisher.
func (c *fakeCoordinator) Withdrawable(_ context.Context, about attest.Digest) (*bus.Withdrawable, *bus.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := c.fixture.first
	out := &bus.Withdrawable{Holders: []bus.Holder{}, Withdrawals: []*attest.Envelope{}}
	holder := bus.Holder{
		Release: first.ID, Publisher: "publisher", Suite: evidencetest.Suite, Source: evidencetest.Source,
		Version: evidencetest.Version, Architecture: evidencetest.Architecture,
	}
	if about == first.Artifacts[0].SHA256 {
		other := holder
		other.Release, other.Publisher = c.fixture.second.ID, "somebody"
		out.Holders = append(out.Holders, holder, other)
	}
	for _, e := range c.withdrawn {
		withRelease := namesFile(attest.Digest{})(e) && slices.ContainsFunc(first.Artifacts, func(a attest.Artifact) bool { return a.SHA256 == about })
		if about == first.ID || withRelease || about == e.Digest() || namesFile(about)(e) {
			out.Withdrawals = append(out.Withdrawals, e)
		}
	}
	return out, nil
}

// namesFile returns a predicate that reports whether an envelope is a withdrawal of file.
func namesFile(file attest.Digest) func(*attest.Envelope) bool {
	return func(e *attest.Envelope) bool {
		w, err := attest.ParseWithdrawal(e.Payload)
		return err == nil && w.File == file
	}
}

// LostAbout implements bus.Coordinator. It reports no losses, as for an installation that
// was never restored.
func (*fakeCoordinator) LostAbout(context.Context, attest.Digest, attest.Digest) (attest.Lost, *bus.Error) {
	return attest.Lost{}, nil
}

// LastIndex implements bus.Coordinator. It reports that no index was ever signed, so every
// copy of a repository counts as current.
func (*fakeCoordinator) LastIndex(context.Context, bus.IndexName) (*bus.IndexStatus, *bus.Error) {
	return nil, nil
}

// RebuiltFiles implements bus.Coordinator.
func (*fakeCoordinator) RebuiltFiles(context.Context, string, attest.Digest) ([]bus.RebuiltFile, *bus.Error) {
	return nil, nil
}
