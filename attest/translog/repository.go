package translog

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// indexName is a repository index of a suite.
type indexName struct{ suite, index string }

// indexDecisionState is the follower's record of a decision about a repository index. The
// decision's lists Removed and Barred are nil here. They are kept in history, which all
// decisions about the same index share.
type indexDecisionState struct {
	logIndex     int64 // entry in the log
	decision     attest.IndexDecision
	history      *history
	number       int         // among the decisions about its index, from 1
	certificates []string    // fingerprints of the certificates that have signed under it
	repeats      bool        // see [IndexState].Repeats
	late         bool        // its policy had ended when it was logged
	reportedAt   attest.Time // time of the last decision under [attest.IndexReport], the rule that requires no rebuilds; or zero
}

// IndexState is a logged decision about a repository index, together with its signing
// status.
type IndexState struct {
	Index     int64 // number of the decision's log entry, from 0
	Statement attest.Digest
	Decision  attest.IndexDecision
	Signed    bool // whether the log has signatures on it
	// Repeats is true if the decision has a predecessor with the same number of packages,
	// and lists no file as removed or as barred (replaced by another version). An example
	// is the decision about pacman's database with file lists, which follows the decision
	// about the plain database.
	Repeats bool
	Late    bool // its policy had ended when it was logged; see [Fact].Late
}

// Newest returns the newest decision about an index of a suite, or false if there is none.
func (f *Follower) Newest(suite, index string) (s IndexState, ok bool) {
	h := f.state.indexes[indexName{suite, index}]
	if h == nil {
		return s, false
	}
	return f.IndexDecision(h.newest)
}

// IndexDecision returns the decision about an index with this digest, or false if the log
// does not contain it.
func (f *Follower) IndexDecision(statement attest.Digest) (s IndexState, ok bool) {
	d, known := f.state.indexDecisions[statement]
	if !known {
		return s, false
	}
	return IndexState{Index: d.logIndex, Statement: statement, Decision: d.decision, Signed: len(d.certificates) > 0, Repeats: d.repeats, Late: d.late}, true
}

// readIndexDecision reads a decision about a repository index. Each decision must name the newest
// decision as its predecessor, so an index never moves back. If two decisions name the same predecessor,
// only the first in the log counts.
//
// It fills in r.fact and does not change the follower. An error from problemf marks the
// entry as invalid. For a valid entry, [followerState.learnIndexDecision] then applies the
// fact.
func (r *entryReader) readIndexDecision() error {
	d, err := attest.ParseIndexDecision(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	version, err := r.namedPolicy("decision about an index", d.Policy, d.PolicySerial)
	if err != nil {
		return err
	}
	if err := r.authenticate(KindIndexDecision, d.Signer, (*policy.Policy).SignerKey, &version.Policy); err != nil {
		return err
	}
	r.fact.Index = &IndexFact{r.entry.Envelope.Payload}
	suite, err := version.Suite(d.Suite)
	if err != nil {
		return problemf("decision about an index: %w", err)
	}
	rules, err := suite.Index(d.Index)
	if err != nil {
		return problemf("decision about an index: %w", err)
	}
	newest, hasNewest := r.f.Newest(d.Suite, d.Index)
	if rules.Rule != d.Rule {
		return problemf("index %s of %s is decided by rule %s, its policy says %s", d.Index, d.Suite, d.Rule, rules.Rule)
	}
	if d.Decided >= version.Expires {
		return problemf("index %s of %s is decided after policy %d had expired", d.Index, d.Suite, version.Serial)
	}
	// For the first decision about an index, both digests must be zero.
	if d.Previous != newest.Statement {
		return problemf("decision about index %s of %s does not follow the newest one", d.Index, d.Suite)
	}
	if hasNewest && version.Serial < newest.Decision.PolicySerial {
		return problemf("index %s of %s is decided under policy %d, the one before it under policy %d", d.Index, d.Suite, version.Serial, newest.Decision.PolicySerial)
	}
	if hasNewest && !comesAfter(d, newest.Decision) {
		return problemf("index %s of %s is older than the one before it, or as old", d.Index, d.Suite)
	}
	r.fact.Late = r.f.policies.whyLate(version, d.Decided)
	return nil
}

// comesAfter reports whether the times in d allow it to follow previous. d must not be
// decided earlier than previous, and if its index has a date, that date must be later.
func comesAfter(d, previous attest.IndexDecision) bool {
	if d.Decided < previous.Decided {
		return false
	}
	return d.Date.IsZero() || d.Date > previous.Date
}

// readIndexSigned reads a signer's statement that it has signed a decided index.
func (r *entryReader) readIndexSigned() error {
	s, err := attest.ParseIndexSigned(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	if err := r.authenticate(KindIndexSigned, s.Signer, (*policy.Policy).SignerKey, r.policiesSoFar()...); err != nil {
		return err
	}
	r.fact.Index = &IndexFact{r.entry.Envelope.Payload}
	d, known := r.f.state.indexDecisions[s.Decision]
	if !known || d.logIndex != s.LogIndex {
		return problemf("signatures on a decision about an index that is not at log entry %d", s.LogIndex)
	}
	if d.late && !r.isSignerInForce(s.Signer) {
		return problemf("signatures on the late decision at log entry %d, by a key that is not in force", d.logIndex)
	}
	// A further statement about the same decision is valid only during a key rotation.
	if len(d.certificates) > 0 && !r.isNextCertificate(d, s.Certificate) {
		return problemf("signatures on index %s of %s, decided at entry %d, are in the log already", d.decision.Index, d.decision.Suite, d.logIndex)
	}
	return nil
}

// isNextCertificate reports whether the certificates that have already signed under d,
// followed by certificate, are exactly those that d's policy lists for the index. This
// permits the second signature during a key rotation. Any other repeated statement could
// hide a secret signature from monitors, which compare the signing device's counter with
// the log.
func (r *entryReader) isNextCertificate(d *indexDecisionState, certificate string) bool {
	version, known := r.f.Chain().ByDigest(d.decision.Policy)
	if !known {
		return false
	}
	suite, err := version.Suite(d.decision.Suite)
	if err != nil {
		return false
	}
	fingerprints := append(slices.Clone(d.certificates), certificate)
	return slices.EqualFunc(suite.IndexCertificates(d.decision.Index), fingerprints, func(c policy.Certificate, fingerprint string) bool {
		return c.Fingerprint == fingerprint
	})
}

// IndexDecision returns the decision in a fact of [KindIndexDecision].
func (f *Fact) IndexDecision() (attest.IndexDecision, error) {
	if f.Index == nil {
		return attest.IndexDecision{}, errInconsistentFact
	}
	return attest.ParseIndexDecision(f.Index.Payload)
}

// IndexSigned returns the statement in a fact of [KindIndexSigned].
func (f *Fact) IndexSigned() (attest.IndexSigned, error) {
	if f.Index == nil {
		return attest.IndexSigned{}, errInconsistentFact
	}
	return attest.ParseIndexSigned(f.Index.Payload)
}

// learnIndexDecision adds the decision in fact, which is log entry number at, to the state.
// It returns errInconsistentFact if the decision is known, or does not follow the newest
// one.
func (x *followerState) learnIndexDecision(at int64, fact *Fact) error {
	d, err := fact.IndexDecision()
	if err != nil {
		return err
	}
	if _, twice := x.indexDecisions[fact.Statement]; twice {
		return errInconsistentFact
	}
	name := indexName{d.Suite, d.Index}
	h := x.indexes[name]
	if h == nil {
		h = newHistory()
		x.indexes[name] = h
	}
	if d.Previous != h.newest {
		return errInconsistentFact
	}
	before := x.indexDecisions[d.Previous]
	repeats := before != nil && len(d.Removed)+len(d.Barred) == 0 && d.Counts.Packages == before.decision.Counts.Packages
	h.add(fact.Statement, d)
	// The history now holds both lists, so do not store them a second time.
	d.Removed = nil
	d.Barred = nil
	state := &indexDecisionState{logIndex: at, decision: d, history: h, number: h.decisions, repeats: repeats, late: fact.Late != ""}
	if d.Rule == attest.IndexReport {
		state.reportedAt = d.Decided
	} else if before != nil {
		state.reportedAt = before.reportedAt
	}
	x.indexDecisions[fact.Statement] = state
	return nil
}

// learnIndexSigned records in the state that a certificate has signed a decided index.
func (x *followerState) learnIndexSigned(fact *Fact) error {
	s, err := fact.IndexSigned()
	if err != nil {
		return err
	}
	d, known := x.indexDecisions[s.Decision]
	if !known {
		return errInconsistentFact
	}
	d.certificates = append(d.certificates, s.Certificate)
	// List the decision as signed only once, even if two certificates sign under it.
	if len(d.certificates) == 1 {
		d.history.signed[d.decision.File] = append(d.history.signed[d.decision.File], s.Decision)
	}
	return nil
}

// Indexes returns a pair of suite and index name for each repository index with a decision,
// sorted.
func (f *Follower) Indexes() [][2]string {
	var all [][2]string
	for name := range f.state.indexes {
		all = append(all, [2]string{name.suite, name.index})
	}
	slices.SortFunc(all, func(a, b [2]string) int { return slices.Compare(a[:], b[:]) })
	return all
}
