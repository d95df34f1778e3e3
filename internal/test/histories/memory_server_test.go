package histories_test

import (
	"crypto/sha512"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	repohistory "github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// memoryServer stands in for coordinator and signer. It has a real log, and judges indexes as the signer does.
type memoryServer struct {
	*packages
	*evidencetest.World

	pinned      *attest.Envelope
	log         followedLog
	now         attest.Time
	indexes     map[string]*memoryIndex
	releases    map[attest.Digest]repohistory.Release
	withdrawals map[file]*attest.Envelope
}

type memoryIndex struct {
	name   string
	signed *coverage.Listing
	served []file
	keep   int // zero until the publisher sets it
	spans  []repohistory.Span
}

// followedLog is a log follower that treats all decisions as valid until theft is set, so
// that the test need not sign packages.
type followedLog struct {
	*translog.Follower

	theft error
}

func (l followedLog) Stopped(_, _ string) error { return l.theft }

func newMemoryServer(t *testing.T, s settings) *memoryServer {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		s.addIndexes(p, func(holder string) string { return evidencetest.Certify(t, holder).Fingerprint() })
	}})
	m := &memoryServer{
		packages: newPackages(t, s), World: w, pinned: w.Envelope, now: evidencetest.Opened,
		indexes:  map[string]*memoryIndex{stableIndex: {name: stableIndex}, testingIndex: {name: testingIndex}},
		releases: map[attest.Digest]repohistory.Release{}, withdrawals: map[file]*attest.Envelope{},
	}
	signed := map[file][]byte{}
	m.served = func(_ string, f file) []byte {
		if signed[f] == nil {
			signed[f] = signForMemory(m.packages, f)
		}
		return signed[f]
	}
	m.resetFollower()
	return m
}

// resetFollower discards the follower, so that the signer reads the log again from the
// beginning.
func (m *memoryServer) resetFollower() {
	m.log.Follower = translog.NewFollower(testkit.Must(policy.Pin(m.pinned)))
	m.log.Trust(func(attest.Digest) bool { return true }) // The test has made all signatures itself.
}

func (m *memoryServer) followLog() {
	for _, fact := range testkit.Must(m.log.Append(m.Log.Entries[m.log.Size():])) {
		if fact.Problem != "" {
			m.t.Fatalf("the log has an invalid %s: %s", fact.Kind, fact.Problem)
		}
	}
}

func (m *memoryServer) decide(files []file) {
	if _, isDecided := m.releases[m.digest(files[0])]; isDecided {
		return
	}
	request := m.request(files[0].release())
	sealed := testkit.Must(request.Seal(m.Publisher))
	opening := testkit.Must(attest.Opening{
		Coordinator: m.Coordinator.Name(), Request: sealed.Digest(), Policy: m.Version.Digest, PolicySerial: m.Version.Serial,
		Attempt: 1, Nonce: sealed.Digest(), Opened: m.now, Deadline: m.now.Add(time.Hour),
	}.Seal(m.Coordinator))
	m.Log.Append(m.t, opening, m.Coordinator.VerifierKey, sealed)

	artifacts, _ := m.rebuild(files)
	decision := testkit.Must(attest.Decision{
		Signer: m.Signer.Name(), Release: opening.Digest(), Request: sealed.Digest(), Policy: m.Version.Digest, PolicySerial: m.Version.Serial,
		Decided: m.now, Ground: attest.GroundQuorum, Set: testkit.Must(artifacts.SetDigest()), Artifacts: attest.AgreedOf(artifacts),
		Threshold: 2, Operators: 3, Votes: []attest.Digest{{1}, {2}}, Blind: true,
	}.Seal(m.Signer))
	m.Log.Append(m.t, decision, m.Signer.VerifierKey)
	for _, f := range files {
		m.releases[m.digest(f)] = repohistory.Release{Source: request.Source, Version: request.Version}
	}
}

func (m *memoryServer) approve(e *attest.Envelope) {
	m.Log.Record(m.t, attest.RecordApproval, m.Coordinator, e)
}

func (m *memoryServer) exempt(files []file) {
	for _, f := range files {
		m.approve(evidencetest.Exempt(m.t, m.Admins, m.now, m.now.Add(30*24*time.Hour), m.digest(f)))
	}
}

func (m *memoryServer) withdraw(files []file) {
	for _, f := range filter(files, func(f file) bool { return m.withdrawals[f] == nil }) {
		m.withdrawals[f] = m.LogWithdrawal(m.t, m.Admins[1], attest.Withdrawal{Role: attest.RoleAdmin, File: m.digest(f), At: m.now})
	}
}

func (m *memoryServer) lift(files []file) {
	for _, f := range files {
		m.approve(evidencetest.Lift(m.t, m.Admins, m.withdrawals[f]))
		delete(m.withdrawals, f)
	}
}

func (m *memoryServer) permit(x *memoryIndex, r attest.Rollback) {
	r.Period = attest.Period{At: m.now, Until: m.now.Add(attest.MaxRollback)}
	r.Log, r.Suite, r.Index = evidencetest.Origin, m.suiteOf(x.name), x.name
	r.Reason = "broken"
	sealed := testkit.Must(r.Seal(m.Admins[0]))
	testkit.Check(m.t, sealed.AddSignature(m.Admins[1]))
	m.approve(sealed)
}

func (m *memoryServer) changePolicy(change func(*policy.Policy)) {
	next := testkit.Must(policy.Parse(m.Envelope.Payload))
	next.Serial++
	next.Previous = m.Version.Digest
	change(&next)
	m.Use(m.t, m.Seal(m.t, next))
	m.Log.Record(m.t, attest.RecordPolicy, m.Coordinator, m.Envelope)
}

func (m *memoryServer) replaceAdmin() {
	key := evidencetest.Ed25519Key(m.t, "admin", fmt.Sprint("successor-", m.Policy.Serial))
	m.Admins = append(m.Admins, key) // The old and the new admins sign the change.
	m.changePolicy(func(p *policy.Policy) { p.Admins.Keys[1] = key.VerifierKey })
	m.Admins = slices.Delete(m.Admins, 1, 2)
}

func (m *memoryServer) replacePublisher() {
	m.Publisher = evidencetest.Ed25519Key(m.t, fmt.Sprint("successor-", m.Policy.Serial), m.Publisher.Name())
	m.changePolicy(func(p *policy.Policy) { p.Publishers[0].Key = m.Publisher.VerifierKey })
}

// sign judges an index, and logs the decision if the index may be signed.
func (m *memoryServer) sign(x *memoryIndex, entries []entry) outcome {
	m.followLog()
	m.now++
	suite, rules := m.suiteOf(x.name), m.rulesOf(&m.Policy, x.name)
	content, lists := m.format.writeIndex(m.packages, x.name, m.now.Time(), entries)
	listing := testkit.Must(coverage.ReadIndex(m.t.Context(), rules, content, openerOf(lists)))
	for _, e := range listing.Unconfirmed(x.signed) {
		if _, err := rpmfile.ScanListed(e, strings.NewReader(lists["../"+e.File])); err != nil {
			return outcome{failure.Refused, err.Error()}
		}
	}
	previous, _ := m.log.Newest(suite, x.name)
	question := coverage.Question{Suite: suite, Index: rules, Publisher: m.Publisher.Name(), At: m.now, Previous: previous.Statement}
	question.RefuseFallbacks = true
	result := coverage.Judge(m.log, question, listing, x.signed)
	if result.Refused > 0 {
		return outcome{failure.Refused, fmt.Sprint(result.Problems)}
	}
	decision := testkit.Must(attest.IndexDecision{
		Signer: m.Signer.Name(), Request: attest.Digest{1}, Policy: m.Version.Digest, PolicySerial: m.Version.Serial,
		Suite: suite, Index: x.name, Rule: rules.Rule, Decided: m.now, Date: m.now, Previous: previous.Statement,
		File:   attest.IndexFile{SHA256: attest.SHA256(content), SHA512: sha512.Sum512(content), Size: int64(len(content))},
		Counts: result.Counts, Removed: result.Removed, Barred: result.Barred,
	}.Seal(m.Signer))
	m.Log.Append(m.t, decision, m.Signer.VerifierKey)
	x.signed = listing
	return outcome{}
}

// serve requests a signature for an index that lists files. If that succeeds, it records
// which files have entered and left the index.
func (m *memoryServer) serve(x *memoryIndex, files []file, keep int) outcome {
	if result := m.sign(x, honestEntries(files)); result.status != failure.OK {
		return result
	}
	number := int64(len(m.Log.Entries))
	for i, s := range x.spans {
		if s.IsListed() && !slices.Contains(files, m.byDigest[s.SHA256]) {
			x.spans[i].Left = number
			x.spans[i].Keep = max(keep, 1)
		}
	}
	for _, e := range m.entriesOf(without(files, x.served)) {
		x.spans = append(x.spans, repohistory.Span{File: indexrecord.FileOf(e), Component: indexrecord.ComponentOf(e), Entered: number})
	}
	x.served = files
	x.keep = keep
	return outcome{}
}

// entriesOf returns files as the product reads them from an index.
func (m *memoryServer) entriesOf(files []file) []repoindex.Entry {
	content, lists := m.format.writeIndex(m.packages, stableIndex, m.now.Time(), honestEntries(files))
	return m.readIndex(content, openerOf(lists))
}

func honestEntries(files []file) []entry {
	var entries []entry
	for _, f := range files {
		entries = append(entries, honestEntry(f))
	}
	return entries
}

func openerOf(lists map[string]string) func(repoindex.File) (io.ReadCloser, error) {
	return func(f repoindex.File) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(lists[f.Name])), nil
	}
}
