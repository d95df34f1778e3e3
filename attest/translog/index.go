package translog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// index holds what facts say. Its large maps hold no pointers, so that the garbage collector does
// not walk the memory of millions of entries. names is the exception: with digests as its keys,
// hashing would be half the work of judging a repository index.
type index struct {
	versions []*policy.Version // that releases were opened under
	words    []string          // suites, sources, publishers: few, and often named
	wordOf   map[string]uint32
	releases []entryRelease
	files    []attest.Digest // SHA-256 of what was decided, release after release
	sha512s  []bytesKey      // of the same files
	byID     map[attest.Digest]uint32
	names    map[string]map[string]owner // by suite and file name
	packages map[attest.Key]uint32       // the word for the version of each decided package file
	// first is the release of the first decision about some bytes, more are those
	// of the decisions that follow it.
	first map[bytesKey]uint32
	more  map[bytesKey][]uint32
	// shared has the SHA-512 of the files that are in more, by their SHA-256.
	shared map[attest.Digest]attest.Digest512
	// attempts is the release that was opened last for each request.
	attempts map[attest.Digest]uint32

	signatures      map[signedKey]int64            // the entry that says which were made
	withdrawals     map[attest.Digest][]withdrawal // by request
	fileWithdrawals map[attest.Digest][]withdrawal // by the SHA-256 that they name
	reopened        map[attest.Digest]turn         // by request: the last attempt, if not the first
	equivocators    map[attest.Digest][]string
	complainants    map[attest.Digest][]string
	refused         map[attest.Digest]string
	contradicted    string // why nobody knows which policy is in force

	indexes    map[indexName]*history      // repository indexes
	listed     map[attest.Digest]*indexed  // their decisions, by statement
	exempt     map[attest.Digest]Exemption // by SHA-256
	exemptions []exemption                 // in the order of the log

	approvals approvals
	spellings spellings
	losses    losses

	revocations []RevocationFact // in the order of the log
}

// entryRelease is a release as the index holds it.
type entryRelease struct {
	id, request, decision    attest.Digest
	opened, decided          int64 // indexes of entries; decided is negative without a decision
	at                       attest.Time
	version                  uint32
	publisher, suite, source uint32
	sourceVersion, ground    uint32
	tag, commit, signer      uint32
	files                    uint32 // place of the first one in index.files
	before                   uint32 // the release that was opened before for the same request; itself if there is none
	attempt                  int32
	artifacts                uint16 // decided
	signed, late             bool
}

// turn orders the attempts at a request. Under a later policy an attempt can have the same
// number again, or a lower one if that policy allows fewer retries.
type turn struct {
	serial  uint64
	attempt int
}

func (t turn) after(u turn) bool {
	return t.serial > u.serial || t.serial == u.serial && t.attempt > u.attempt
}

// signedKey is a release, by its number, and a certificate.
type signedKey struct{ release, certificate uint32 }

// bytesKey is the first half of a SHA-512: enough to tell contents apart.
type bytesKey [32]byte

// owner is whom a file name belongs to.
type owner struct {
	file    uint32 // its place in index.files
	source  uint32
	release uint32
}

func newIndex() index {
	return index{
		wordOf: map[string]uint32{}, byID: map[attest.Digest]uint32{}, names: map[string]map[string]owner{}, packages: map[attest.Key]uint32{},
		first: map[bytesKey]uint32{}, more: map[bytesKey][]uint32{}, signatures: map[signedKey]int64{},
		withdrawals: map[attest.Digest][]withdrawal{}, reopened: map[attest.Digest]turn{}, equivocators: map[attest.Digest][]string{}, complainants: map[attest.Digest][]string{}, refused: map[attest.Digest]string{},
		indexes: map[indexName]*history{}, listed: map[attest.Digest]*indexed{}, exempt: map[attest.Digest]Exemption{},
		shared: map[attest.Digest]attest.Digest512{}, attempts: map[attest.Digest]uint32{}, fileWithdrawals: map[attest.Digest][]withdrawal{},
		approvals: newApprovals(),
		spellings: newSpellings(),
		losses:    newLosses(),
	}
}

func keyOfBytes(d attest.Digest512) bytesKey { return bytesKey(d[:len(bytesKey{})]) }

var errFact = errors.New("fact does not follow from those before it")

func (x *index) learn(p *policies, at int64, fact *Fact) error {
	if fact.Problem != "" {
		if d := fact.Decision; d != nil {
			x.refused[d.Release] = fmt.Sprintf("decision at log entry %d: %s", at, fact.Problem)
		}
		if r := fact.Record; r != nil && r.Contradicts {
			x.contradicted = fmt.Sprintf("log entry %d: %s", at, fact.Problem)
		}
		return nil
	}
	switch fact.Kind {
	case KindOpening:
		return x.learnOpening(p, at, fact)
	case KindDecision:
		return x.learnDecision(at, fact)
	case KindSignatures:
		return x.learnSignatures(at, fact.Signatures)
	case KindLoss:
		return x.losses.learn(at, fact.Loss)
	case KindIndexDecision:
		return x.learnIndexDecision(at, fact)
	case KindIndexSigned:
		return x.learnIndexSigned(fact)
	case KindApprovedDecision:
		return x.approvals.learnDecision(at, fact)
	case KindApprovedSigned:
		return x.approvals.learnSigned(fact)
	case KindRevocation:
		return x.learnRevocation(fact.Revocation)
	case KindForeign:
		return errFact // it is foreign for a reason
	case KindPolicy, KindWithdrawal, KindEquivocation, KindComplaint, KindApproval:
	}
	if fact.Record == nil || len(fact.Record.Bodies) == 0 {
		return errFact
	}
	return x.learnRecord(p, at, fact.Kind, fact.Record)
}

func (x *index) learnSignatures(at int64, s *SignaturesFact) error {
	if s == nil {
		return errFact
	}
	i, known := x.byID[s.Release]
	if !known {
		return errFact
	}
	x.releases[i].signed = true
	x.signatures[signedKey{i, x.intern(s.Certificate)}] = at
	return nil
}

func (x *index) learnRecord(p *policies, at int64, kind Kind, record *RecordFact) error {
	if kind == KindApproval {
		x.learnExemption(exemption{record, at, p.inForce()})
		return x.learnLifts(record.Lifts)
	}
	if kind == KindWithdrawal && !record.File.IsZero() {
		x.learnFileWithdrawal(at, record)
		return nil
	}
	if kind == KindPolicy {
		if record.Policy == nil {
			return errFact
		}
		changed, err := p.learn(at, record.Policy)
		if changed {
			x.contradicted = "" // the admins have explained themselves
			x.reviewExemptions(p.inForce())
		}
		return err
	}
	i, known := x.byID[record.Release]
	if !known {
		return errFact
	}
	switch r := &x.releases[i]; kind {
	case KindWithdrawal:
		x.learnWithdrawal(at, r, record)
	case KindEquivocation:
		x.equivocators[r.id] = append(x.equivocators[r.id], record.By)
	case KindComplaint:
		x.complainants[r.id] = append(x.complainants[r.id], record.By)
	case KindOpening, KindDecision, KindSignatures, KindIndexDecision, KindIndexSigned, KindApprovedDecision, KindApprovedSigned,
		KindPolicy, KindApproval, KindRevocation, KindLoss, KindForeign:
	}
	return nil
}

func (x *index) learnOpening(p *policies, at int64, fact *Fact) error {
	o := fact.Opening
	if o == nil || len(x.releases) > maxReleases {
		return errFact
	}
	version, known := p.known.ByDigest(o.Policy)
	if !known {
		return fmt.Errorf("%w: an opening is under policy %s, which is not known", policy.ErrOtherChain, o.Policy.Short())
	}
	if _, twice := x.byID[fact.Statement]; twice {
		return errFact
	}
	v := slices.Index(x.versions, version)
	if v < 0 {
		v = len(x.versions)
		x.versions = append(x.versions, version)
	}
	i := uint32(len(x.releases))
	before, again := x.attempts[o.Request]
	if !again {
		before = i
	}
	if t := (turn{version.Serial, o.Attempt}); (again || o.Attempt > 1) && t.after(x.reopened[o.Request]) {
		x.reopened[o.Request] = t
	}
	x.byID[fact.Statement], x.attempts[o.Request] = i, i
	x.releases = append(x.releases, entryRelease{
		id: fact.Statement, request: o.Request, opened: at, decided: -1, version: uint32(v), before: before,
		publisher: x.intern(o.Publisher), suite: x.intern(o.Suite), source: x.intern(o.Source), sourceVersion: x.intern(o.Version), attempt: int32(o.Attempt),
		tag: x.intern(o.Tag), commit: x.intern(o.Commit),
	})
	return nil
}

// checkNewSignatures reports why a statement of signatures explains nothing: its release
// has one by the certificate already, or it names more than were decided about. A
// device that signed in secret could hide behind either.
func (x *index) checkNewSignatures(m attest.SignaturesMade) error {
	i := x.byID[m.Release]
	if word, known := x.wordOf[m.Certificate]; known {
		if at, twice := x.signatures[signedKey{i, word}]; twice {
			return fmt.Errorf("signatures by certificate %s on release %s are in the log already, at entry %d", m.Certificate, m.Release.Short(), at)
		}
	}
	if n := int(x.releases[i].artifacts); len(m.Signatures) > n {
		return fmt.Errorf("%d signatures on release %s, in which %d artifacts were decided", len(m.Signatures), m.Release.Short(), n)
	}
	return nil
}

// HasSignatures reports whether the log has signatures by a certificate on the decision about a release.
func (f *Follower) HasSignatures(release attest.Digest, certificate string) bool {
	i, opened := f.index.byID[release]
	word, known := f.index.wordOf[certificate]
	_, signed := f.index.signatures[signedKey{i, word}]
	return opened && known && signed
}

// maxReleases is what the index can number.
const maxReleases = 1<<32 - 2

func (x *index) intern(s string) uint32 {
	i, known := x.wordOf[s]
	if !known {
		i = uint32(len(x.words))
		x.words, x.wordOf[s] = append(x.words, s), i
	}
	return i
}

func (x *index) learnDecision(at int64, fact *Fact) error {
	d := fact.Decision
	if d == nil {
		return errFact
	}
	i, known := x.byID[d.Release]
	if !known || x.releases[i].decided >= 0 {
		return errFact
	}
	r := &x.releases[i]
	r.decision = fact.Statement
	r.decided = at
	r.at = d.Decided
	r.signer = x.intern(d.Signer)
	r.ground = x.intern(string(d.Ground))
	r.artifacts, r.files = uint16(len(d.Artifacts)), uint32(len(x.files))
	r.late = fact.Late != ""
	suite := x.words[r.suite]
	if x.names[suite] == nil {
		x.names[suite] = map[string]owner{}
	}
	for _, a := range d.Artifacts {
		x.files = append(x.files, a.SHA256)
		x.sha512s = append(x.sha512s, keyOfBytes(a.SHA512))
		x.learnSpelling(i, a.Name)
		// A decision that was seen too late gives way to that of the next attempt.
		if o, taken := x.names[suite][a.Name]; !taken || !x.decisionCounts(&x.releases[o.release]) {
			x.names[suite][a.Name] = owner{uint32(len(x.files) - 1), r.source, i}
		}
		x.learnPackage(r, a)
		key := keyOfBytes(a.SHA512)
		if _, before := x.first[key]; before {
			x.more[key], x.shared[a.SHA256] = append(x.more[key], i), a.SHA512
		} else {
			x.first[key] = i
		}
	}
	return nil
}

func (x *index) decisionOf(r *entryRelease) *Decided {
	if r.decided < 0 {
		return nil
	}
	return &Decided{
		Index: r.decided, Statement: r.decision, Release: r.id, At: r.at, Ground: attest.Ground(x.words[r.ground]),
		Origin: x.versions[r.version].Log.Origin, Late: r.late, Signer: x.words[r.signer],
	}
}
