package translog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// index is the state that the facts add up to, from which a follower answers questions. It is not a
// repository index. It refers to releases, files and frequent strings by their place in a slice.
//
// Its large maps hold no pointers, so that the garbage collector does not walk the memory of millions
// of entries. The map names is the exception: with digests as its keys, hashing would be half the work
// of judging a repository index.
type index struct {
	versions []*policy.Version           // the policies under which releases were opened
	words    []string                    // strings that many releases share, see [index.intern]
	wordOf   map[string]uint32           // the place of each string in words
	releases []entryRelease              // in the order of their openings
	files    []attest.Digest             // the SHA-256 of each decided file, decision after decision
	sha512s  []bytesKey                  // the SHA-512 of the same files
	byID     map[attest.Digest]uint32    // the place of each release in releases
	names    map[string]map[string]owner // by suite and file name
	packages decidedPackages
	// first has the release that first decided some bytes. more has the releases that decided the same
	// bytes later.
	first map[bytesKey]uint32
	more  map[bytesKey][]uint32
	// shared has the SHA-512 of the files that are in more, by their SHA-256.
	shared map[attest.Digest]attest.Digest512
	// rpmHeaders has the SHA-256 of each decided rpm package's header, by the SHA-256 of the package.
	rpmHeaders map[attest.Digest]attest.Digest
	// attempts has the release that was opened last for each request.
	attempts map[attest.Digest]uint32

	signatures      map[signedKey]int64            // the log entry that reports the signatures
	withdrawals     map[attest.Digest][]withdrawal // by request
	fileWithdrawals map[attest.Digest][]withdrawal // by the SHA-256 that they name
	reopened        map[attest.Digest]turn         // by request: the last attempt, if not the first
	equivocators    map[attest.Digest][]string     // by release
	complainants    map[attest.Digest][]string     // by release
	refused         map[attest.Digest]string       // by release: why a decision had no effect
	contradicted    string                         // see [Follower.Contradiction]

	indexes     map[indexName]*history      // repository indexes
	listed      map[attest.Digest]*indexed  // their decisions, by statement
	exempt      map[attest.Digest]Exemption // by SHA-256
	exemptNames map[suitePackage]Exemption
	rollbacks   map[indexName][]loggedRollback
	exemptions  []loggedApproval // in the order of the log

	approvals approvals
	spellings spellings
	losses    losses

	revocations []RevocationFact // in the order of the log
}

// entryRelease is a release as the index holds it. Its fields from publisher to signer are places in
// index.words.
type entryRelease struct {
	id, request, decision    attest.Digest
	opened, decided          int64 // indexes of entries; decided is negative without a decision
	at                       attest.Time
	version                  uint32 // the place of its policy in index.versions
	publisher, suite, source uint32
	sourceVersion, ground    uint32
	tag, commit, signer      uint32
	files                    uint32 // the place of its first file in index.files
	before                   uint32 // the release that was opened before for the same request; itself if there is none
	attempt                  int32
	artifacts                uint16 // the number of decided files
	signed, late             bool
}

// turn orders the attempts at a request. Under a later policy an attempt can have the same
// number again, or a lower one if that policy allows fewer retries.
type turn struct {
	serial  uint64
	attempt int
}

func (t turn) after(u turn) bool {
	if t.serial != u.serial {
		return t.serial > u.serial
	}
	return t.attempt > u.attempt
}

// signedKey is a release, by its number, and a certificate.
type signedKey struct{ release, certificate uint32 }

// bytesKey is the first half of a SHA-512, which is enough to tell contents apart.
type bytesKey [32]byte

// owner is the file, the source and the release to which a file name belongs.
type owner struct {
	file    uint32 // its place in index.files
	source  uint32
	release uint32
}

func newIndex() index {
	return index{
		wordOf:          map[string]uint32{},
		byID:            map[attest.Digest]uint32{},
		names:           map[string]map[string]owner{},
		packages:        newDecidedPackages(),
		first:           map[bytesKey]uint32{},
		more:            map[bytesKey][]uint32{},
		signatures:      map[signedKey]int64{},
		withdrawals:     map[attest.Digest][]withdrawal{},
		reopened:        map[attest.Digest]turn{},
		equivocators:    map[attest.Digest][]string{},
		complainants:    map[attest.Digest][]string{},
		refused:         map[attest.Digest]string{},
		indexes:         map[indexName]*history{},
		listed:          map[attest.Digest]*indexed{},
		exempt:          map[attest.Digest]Exemption{},
		exemptNames:     map[suitePackage]Exemption{},
		rollbacks:       map[indexName][]loggedRollback{},
		shared:          map[attest.Digest]attest.Digest512{},
		rpmHeaders:      map[attest.Digest]attest.Digest{},
		attempts:        map[attest.Digest]uint32{},
		fileWithdrawals: map[attest.Digest][]withdrawal{},
		approvals:       newApprovals(),
		spellings:       newSpellings(),
		losses:          newLosses(),
	}
}

func keyOfBytes(d attest.Digest512) bytesKey { return bytesKey(d[:len(bytesKey{})]) }

var errFact = errors.New("fact does not follow from those before it")

// learn adds the fact of log entry number at to the index. The reader has already judged the entry. The
// checks here and in the other learn methods only catch stored facts that are damaged or out of order.
func (x *index) learn(p *policies, at int64, fact *Fact) error {
	// An entry that breaks a rule has no effect. The index only keeps what its callers must be told.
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
		return errFact // The reader gives every foreign entry a problem.
	case KindPolicy, KindWithdrawal, KindEquivocation, KindComplaint, KindApproval:
		// These kinds are records.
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
		approval := loggedApproval{record, at, p.inForce()}
		if err := x.learnRollback(approval); err != nil {
			return err
		}
		x.learnExemption(approval)
		return x.learnLifts(record.Lifts)
	}
	if kind == KindWithdrawal && !record.File.IsZero() {
		x.learnFileWithdrawal(at, record, p.inForce())
		return nil
	}
	if kind == KindPolicy {
		if record.Policy == nil {
			return errFact
		}
		changed, err := p.learn(at, record.Policy)
		if changed {
			// With a newer policy the admins have settled which of two contradicting policies counts.
			x.contradicted = ""
			x.voidStolenExemptions(at, p.inForce())
			x.reviewRollbacks(p.inForce())
		}
		return err
	}
	i, known := x.byID[record.Release]
	if !known {
		return errFact
	}
	r := &x.releases[i]
	switch kind {
	case KindWithdrawal:
		x.learnWithdrawal(at, r, record, p.inForce())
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
	isRetry := again || o.Attempt > 1
	attempt := turn{version.Serial, o.Attempt}
	if isRetry && attempt.after(x.reopened[o.Request]) {
		x.reopened[o.Request] = attempt
	}
	x.byID[fact.Statement] = i
	x.attempts[o.Request] = i
	x.releases = append(x.releases, entryRelease{
		id:            fact.Statement,
		request:       o.Request,
		opened:        at,
		decided:       -1,
		version:       uint32(v),
		before:        before,
		publisher:     x.intern(o.Publisher),
		suite:         x.intern(o.Suite),
		source:        x.intern(o.Source),
		sourceVersion: x.intern(o.Version),
		attempt:       int32(o.Attempt),
		tag:           x.intern(o.Tag),
		commit:        x.intern(o.Commit),
	})
	return nil
}

// checkNewSignatures refuses a second statement of signatures for one release and certificate, and a
// statement with more signatures than the release has files. Monitors compare the device's count of
// signatures with the log, so either statement could hide signatures that were made in secret.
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

// HasRPMHeaders reports whether any decision in the log is about the header of an rpm package.
func (f *Follower) HasRPMHeaders() bool { return len(f.index.rpmHeaders) > 0 }

// maxReleases keeps the place of every release within a uint32.
const maxReleases = 1<<32 - 2

// intern returns the place of a string in x.words, and adds the string if it is new.
func (x *index) intern(s string) uint32 {
	i, known := x.wordOf[s]
	if !known {
		i = uint32(len(x.words))
		x.words = append(x.words, s)
		x.wordOf[s] = i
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
	r.artifacts = uint16(len(d.Artifacts))
	r.files = uint32(len(x.files))
	r.late = fact.Late != ""
	suite := x.words[r.suite]
	if x.names[suite] == nil {
		x.names[suite] = map[string]owner{}
	}
	for _, a := range d.Artifacts {
		x.files = append(x.files, a.SHA256)
		x.sha512s = append(x.sha512s, keyOfBytes(a.SHA512))
		x.learnSpelling(i, a.Name)
		// A name stays with the first release that decided it, unless that decision came too late to
		// count. The name then passes to this release.
		o, taken := x.names[suite][a.Name]
		if !taken || !x.decisionCounts(&x.releases[o.release]) {
			x.names[suite][a.Name] = owner{uint32(len(x.files) - 1), r.source, i}
		}
		x.learnPackage(r, a.Name, uint32(len(x.files)-1))
		key := keyOfBytes(a.SHA512)
		if _, before := x.first[key]; before {
			x.more[key] = append(x.more[key], i)
			x.shared[a.SHA256] = a.SHA512
		} else {
			x.first[key] = i
		}
	}
	x.learnRPMHeaders(d.Artifacts)
	return nil
}

// decisionOf returns the decision about a release, or nil if the log has none.
func (x *index) decisionOf(r *entryRelease) *Decided {
	if r.decided < 0 {
		return nil
	}
	return &Decided{
		Index: r.decided, Statement: r.decision, Release: r.id, At: r.at, Ground: attest.Ground(x.words[r.ground]),
		Origin: x.versions[r.version].Log.Origin, Late: r.late, Signer: x.words[r.signer],
	}
}
