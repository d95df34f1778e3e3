//go:build e2e

package stops_test

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/monitor/monitortest"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// fixture is an installation with a real signer, verifier and monitor. The test plays the
// coordinator, and requests signatures whether or not they are allowed.
type fixture struct {
	*evidencetest.World

	t      *testing.T
	kind   kind
	served *monitortest.Log
	clock  attest.Time

	policies   []*attest.Envelope
	records    []int64                        // the entry of each policy
	held       map[string]*signer.Certificate // by fingerprint
	files      map[attest.Digest][]byte       // of repositories
	tag        *evidencetest.Approved         // the tag from which releases are built
	state      string                         // directory of the signer's promises
	signatures atomic.Int64                   // signatures that the device has made
}

const day = 24 * 60 * 60

func newFixture(t *testing.T, k kind) *fixture {
	t.Helper()
	s := &fixture{t: t, kind: k, clock: evidencetest.Opened + 300, state: t.TempDir(), held: map[string]*signer.Certificate{}, files: map[attest.Digest][]byte{}}
	git := evidencetest.FromGit(evidencetest.TagRule(evidencetest.Source, "ann", "bob"))
	s.World = evidencetest.New(t, evidencetest.Options{
		Witnesses: 2, Artifacts: 1, Approvals: true, Derived: k.derived != "", Index: k.format,
		Change: func(p *policy.Policy) {
			git.Change(p)
			if k.format != "" {
				p.Suites[0].Indexes[0].Rule = attest.IndexAll
			}
		},
	})
	for _, holder := range []string{evidencetest.Suite, evidencetest.IndexName, evidencetest.ApprovedHolder, evidencetest.NextHolder} {
		c := s.Certify(t, holder)
		s.held[c.Fingerprint()] = &signer.Certificate{Certificate: c, Key: device{evidencetest.Ed25519("openpgp " + holder), &s.signatures}}
	}
	s.served = monitortest.New(t, s.World)
	s.Log.Now = s.clock
	s.record()
	return s
}

// record logs the current policy.
func (s *fixture) record() {
	s.policies = append(s.policies, s.Envelope)
	s.records = append(s.records, s.Log.Record(s.t, attest.RecordPolicy, s.Coordinator, s.Envelope))
}

// changePolicy puts the next policy, with change applied, in force. change may also replace
// the fixture's keys.
func (s *fixture) changePolicy(change func(p *policy.Policy)) {
	p, admins := testkit.Must(policy.Parse(s.Envelope.Payload)), slices.Clone(s.Admins)
	p.Serial++
	p.Previous = s.Version.Digest
	change(&p)
	e := s.Seal(s.t, p)
	for i, former := range admins {
		if former.Fingerprint() != s.Admins[i].Fingerprint() {
			testkit.Check(s.t, e.AddSignature(former))
		}
	}
	s.Use(s.t, e)
	s.record()
}

// certificate returns the fingerprint of the first certificate that signs the fixture's
// kind.
func (s *fixture) certificate() string {
	suite := &s.Policy.Suites[0]
	if s.kind.derived == attest.DeriveAuthenticode {
		return suite.SecureBoot[0]
	}
	return suite.Certificates[slices.IndexFunc(suite.Certificates, func(c policy.Certificate) bool { return c.Use == s.kind.use })].Fingerprint
}

type device struct {
	private    ed25519.PrivateKey
	signatures *atomic.Int64
}

func (d device) Public() crypto.PublicKey { return d.private.Public() }

func (d device) Sign(_ context.Context, digest []byte) ([]byte, error) {
	d.signatures.Add(1)
	return ed25519.Sign(d.private, digest), nil
}

// callSigner starts a signer with the current keys and the promises in the directory state,
// and passes it to request. It fails the test if the signer returns an error after it has
// used the device.
func (s *fixture) callSigner(state string, request func(bus.Signer) bus.SignReply) bus.SignReply {
	trust := testkit.Must(policy.Pin(s.policies[0]))
	memory := testkit.Must(ledger.Open(ledger.Config{Directory: s.t.TempDir(), Trust: trust, Reader: s}))
	defer memory.Close()
	book := testkit.Must(promise.Open(promise.Config{Directory: state}))
	defer book.Close()
	service := testkit.Must(signer.New(signer.Config{Trust: trust, Ledger: memory, Promises: book, Files: s, Key: s.Signer, Now: s.clock.Time}))
	for _, c := range s.held {
		testkit.Check(s.t, service.Hold(*c))
	}
	counts := []*atomic.Int64{&s.signatures}
	s.signatures.Store(0)
	for number := range 2 {
		c, key := evidencetest.SecureBoot(s.t, number)
		testkit.Check(s.t, service.HoldSecureBoot(c, key))
		counts = append(counts, &key.Asked)
	}
	reply := request(service)
	if reply.Error != nil {
		s.t.Logf("signer: %s: %v", reply.Error.Kind, reply.Error)
		if slices.ContainsFunc(counts, func(n *atomic.Int64) bool { return n.Load() > 0 }) {
			s.t.Error("the device has signed all the same")
		}
	}
	return reply
}

// Read, Policies and Piece serve the signer, and Get and String the monitor.

func (s *fixture) Read(_ context.Context, from int64, _ time.Duration) ([]byte, []translog.Entry, error) {
	return s.Log.Checkpoint(s.t), s.Log.Entries[from:], nil
}

func (s *fixture) Policies(context.Context) ([]*attest.Envelope, error) { return s.policies, nil }

func (s *fixture) Piece(_ context.Context, p bus.PieceOf) ([]byte, error) {
	return s.files[p.File.SHA256], nil
}

// VotesOf is never called, because the index lists only an exempted package.
func (s *fixture) VotesOf(context.Context, []int64) ([]bus.DecidedVotes, error) { return nil, nil }

func (s *fixture) Get(_ context.Context, path string, _ int64) ([]byte, error) {
	if data := s.served.File(path); data != nil {
		return data, nil
	}
	return nil, monitor.ErrMissing
}

func (s *fixture) String() string { return evidencetest.Origin }

func (s *fixture) trust() evidence.Trust {
	return evidence.Trust{Policy: s.Envelope, History: s.policies[:len(s.policies)-1]}
}

// verify verifies the evidence in data with the newest trust file, and returns "valid" or
// "invalid". If the evidence needs a further proof, verify adds it as reprosign evidence
// update does.
func (s *fixture) verify(data []byte) string {
	f := testkit.Must(evidencefile.Parse(data))
	err := f.VerifyInTime(s.trust())
	if errors.Is(err, evidence.ErrNeedsProof) {
		end := 1 + slices.IndexFunc(s.policies, func(e *attest.Envelope) bool { return e.Digest() == f.Policy })
		testkit.Must(f.SetProof(&evidence.Proof{
			Inclusions: []evidence.Inclusion{evidence.NewInclusion(s.Log.Prove(s.t, f.LogIndex), s.Log.Prove(s.t, s.records[end]))},
			Policies:   s.policies[end:], Record: s.Log.Entries[s.records[end]].Envelope,
		}))
		err = f.VerifyInTime(s.trust())
	}
	if err != nil {
		s.t.Logf("verifier: %v", err)
		return "invalid"
	}
	return "valid"
}

// runMonitor runs a monitor over the log, and returns "alarm" or "quiet".
func (s *fixture) runMonitor() string {
	s.served.Publish(s.t)
	report, err := monitor.Verify(s.t.Context(), monitor.NewLog(s), s.trust(), monitor.VerifyOptions{Now: s.clock.Time})
	if err != nil && report.Broken == 0 {
		s.t.Fatal(err)
	}
	result := "quiet"
	for _, a := range report.Findings {
		switch {
		case a.Kind == monitor.MissingEvidence:
			s.t.Errorf("the test serves all evidence, but: %v", a)
		case !a.Kind.Announces():
			s.t.Logf("monitor: %v", a)
			result = "alarm"
		}
	}
	return result
}
