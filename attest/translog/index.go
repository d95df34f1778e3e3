package translog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// followerState is the in-memory state that results from all log entries so far, each
// summarized as a [Fact]. A [Follower] answers queries from it. A release is one attempt at
// a publisher's request, and its first log entry is its opening. A file or release is
// called decided if the log has a decision to sign it. To save memory, the state refers to
// releases, files and frequent strings by their position in a slice.
//
// Only [followerState.learn] applies log entries. In the learn methods, the parameter at is
// the log index of the entry, not a time.
//
// Where possible, its large maps hold no pointers, so that the garbage collector need not
// scan millions of entries. The field names is an exception and has string keys: with
// digests as keys, hashing would take half the time of checking a repository index.
type followerState struct {
	versions      []*policy.Version               // the policies under which releases were opened
	interned      []string                        // strings that many releases share; see [followerState.intern]
	internedIndex map[string]uint32               // the position of each string in interned
	releases      []releaseState                  // in the order of their openings
	files         []attest.Digest                 // the SHA-256 of each decided file, grouped by decision
	sha512s       []contentKey                    // the SHA-512 of the same files
	byID          map[attest.Digest]uint32        // the position of each release in releases
	names         map[string]map[string]nameOwner // by suite and file name; see [nameOwner]
	packages      decidedPackages
	// firstByContent maps a file's content to the release that first decided it.
	// laterByContent lists the releases that decided the same content afterwards.
	firstByContent map[contentKey]uint32
	laterByContent map[contentKey][]uint32
	// sharedSHA512 maps SHA-256 to SHA-512 for the files in laterByContent.
	sharedSHA512 map[attest.Digest]attest.Digest512
	// rpmHeaders maps the SHA-256 of each decided rpm package to the SHA-256 of its header.
	rpmHeaders map[attest.Digest]attest.Digest
	// lastAttempt maps each request to the release that was opened last for it.
	lastAttempt map[attest.Digest]uint32

	signatures      map[signedKey]int64            // the log entry that reports the signatures
	withdrawals     map[attest.Digest][]withdrawal // by request
	fileWithdrawals map[attest.Digest][]withdrawal // by the SHA-256 that they name
	reopened        map[attest.Digest]attemptOrder // by request: the last attempt, if not the first
	equivocators    map[attest.Digest][]string     // by release: rebuilders whose operator cast two different votes
	complainants    map[attest.Digest][]string     // by release: rebuilders that complained about the decision
	refused         map[attest.Digest]string       // by release: why a decision had no effect
	contradicted    string                         // describes an unresolved conflict between two policies, or is ""

	indexes        map[indexName]*history                // repository indexes
	indexDecisions map[attest.Digest]*indexDecisionState // their decisions, by statement
	exempt         map[attest.Digest]Exemption           // by SHA-256: files that an index may list without a decision
	exemptNames    map[suitePackage]Exemption
	rollbacks      map[indexName][]loggedRollback
	exemptions     []loggedApproval // the approvals that grant exemptions and were not voided, in log order

	// approvals holds the decisions about files and tags that people approved.
	approvals approvals
	// spellings finds the other names under which a file was decided.
	spellings spellings
	// losses holds the file names and withdrawals that were lost when the coordinator was
	// restored from a backup.
	losses losses

	revocations []RevocationFact // in the order of the log
}

// releaseState is the compact form of a [Release]. The fields from publisher to signer are
// positions in followerState.interned.
type releaseState struct {
	id, request, decision       attest.Digest
	openingIndex, decisionIndex int64 // log indexes; decisionIndex is negative without a decision
	// decidedAt is the time of the decision.
	decidedAt                attest.Time
	version                  uint32 // the position of its policy in followerState.versions
	publisher, suite, source uint32
	sourceVersion, ground    uint32
	tag, commit, signer      uint32
	firstFile                uint32 // the position of its first file in followerState.files
	previous                 uint32 // the previous release for the same request; itself if there is none
	attempt                  int32
	fileCount                uint16 // the number of decided files
	// signed is true if the log has signatures under the decision. late is true if the
	// decision's policy had ended.
	signed, late bool
}

// attemptOrder orders the attempts at a request, by policy serial and then by attempt
// number. The number alone is not enough: under a later policy it can repeat, or be lower
// if that policy allows fewer retries.
type attemptOrder struct {
	serial  uint64
	attempt int
}

func (t attemptOrder) after(u attemptOrder) bool {
	if t.serial != u.serial {
		return t.serial > u.serial
	}
	return t.attempt > u.attempt
}

// signedKey identifies a release by its position, and a certificate by its interned
// fingerprint.
type signedKey struct{ release, certificate uint32 }

// contentKey is the first half of a SHA-512, which is enough to distinguish file contents.
type contentKey [32]byte

// nameOwner is the file, the source and the release that a file name is bound to.
type nameOwner struct {
	file uint32 // its position in followerState.files
	// source is a position in followerState.interned, and release one in
	// followerState.releases.
	source  uint32
	release uint32
}

func newFollowerState() followerState {
	return followerState{
		internedIndex:   map[string]uint32{},
		byID:            map[attest.Digest]uint32{},
		names:           map[string]map[string]nameOwner{},
		packages:        newDecidedPackages(),
		firstByContent:  map[contentKey]uint32{},
		laterByContent:  map[contentKey][]uint32{},
		signatures:      map[signedKey]int64{},
		withdrawals:     map[attest.Digest][]withdrawal{},
		reopened:        map[attest.Digest]attemptOrder{},
		equivocators:    map[attest.Digest][]string{},
		complainants:    map[attest.Digest][]string{},
		refused:         map[attest.Digest]string{},
		indexes:         map[indexName]*history{},
		indexDecisions:  map[attest.Digest]*indexDecisionState{},
		exempt:          map[attest.Digest]Exemption{},
		exemptNames:     map[suitePackage]Exemption{},
		rollbacks:       map[indexName][]loggedRollback{},
		sharedSHA512:    map[attest.Digest]attest.Digest512{},
		rpmHeaders:      map[attest.Digest]attest.Digest{},
		lastAttempt:     map[attest.Digest]uint32{},
		fileWithdrawals: map[attest.Digest][]withdrawal{},
		approvals:       newApprovals(),
		spellings:       newSpellings(),
		losses:          newLosses(),
	}
}

func contentKeyOf(d attest.Digest512) contentKey { return contentKey(d[:len(contentKey{})]) }

var errInconsistentFact = errors.New("fact does not follow from those before it")

// learn applies the fact of the entry at log index at. [Follower.Read] has already verified
// the entry. The checks here and in the other learn methods detect stored facts that are
// damaged or out of order, or that belong to another chain of policies.
func (x *followerState) learn(p *policies, at int64, fact *Fact) error {
	// An entry that breaks a rule has no effect. Record only the problems that queries
	// report.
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
		return errInconsistentFact // a foreign entry always has a problem
	case KindPolicy, KindWithdrawal, KindEquivocation, KindComplaint, KindApproval:
		// These kinds are records.
	}
	if fact.Record == nil || len(fact.Record.Bodies) == 0 {
		return errInconsistentFact
	}
	return x.learnRecord(p, at, fact.Kind, fact.Record)
}

func (x *followerState) learnSignatures(at int64, s *SignaturesFact) error {
	if s == nil {
		return errInconsistentFact
	}
	i, known := x.byID[s.Release]
	if !known {
		return errInconsistentFact
	}
	x.releases[i].signed = true
	x.signatures[signedKey{i, x.intern(s.Certificate)}] = at
	return nil
}

// learnRecord applies a valid record. With a record, a coordinator logs other parties'
// statements: an approval by the admins, a withdrawal, a policy, a complaint, or an
// equivocation (two different votes of one operator).
func (x *followerState) learnRecord(p *policies, at int64, kind Kind, record *RecordFact) error {
	// An approval grants a rollback, grants exemptions, or lifts withdrawals. Each of the
	// three calls ignores the other two kinds.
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
			return errInconsistentFact
		}
		changed, err := p.learn(at, record.Policy)
		if changed {
			// By signing a newer policy, the admins have resolved any conflict between two
			// policies.
			x.contradicted = ""
			x.voidStolenExemptions(at, p.inForce())
			x.voidStolenRollbacks(p.inForce())
		}
		return err
	}
	// The remaining records are about one release.
	i, known := x.byID[record.Release]
	if !known {
		return errInconsistentFact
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

// learnOpening adds the release that fact opens, and links it to the previous attempt at
// its request.
func (x *followerState) learnOpening(p *policies, at int64, fact *Fact) error {
	o := fact.Opening
	if o == nil || len(x.releases) > maxReleases {
		return errInconsistentFact
	}
	version, known := p.known.ByDigest(o.Policy)
	if !known {
		return fmt.Errorf("%w: an opening is under policy %s, which is not known", policy.ErrOtherChain, o.Policy.Short())
	}
	if _, twice := x.byID[fact.Statement]; twice {
		return errInconsistentFact
	}
	v := slices.Index(x.versions, version)
	if v < 0 {
		v = len(x.versions)
		x.versions = append(x.versions, version)
	}
	i := uint32(len(x.releases))
	previous, openedBefore := x.lastAttempt[o.Request]
	if !openedBefore {
		previous = i
	}
	// Record the latest retry of the request, which marks the earlier attempts as
	// reopened.
	isRetry := openedBefore || o.Attempt > 1
	attempt := attemptOrder{version.Serial, o.Attempt}
	if isRetry && attempt.after(x.reopened[o.Request]) {
		x.reopened[o.Request] = attempt
	}
	x.byID[fact.Statement] = i
	x.lastAttempt[o.Request] = i
	x.releases = append(x.releases, releaseState{
		id:            fact.Statement,
		request:       o.Request,
		openingIndex:  at,
		decisionIndex: -1,
		version:       uint32(v),
		previous:      previous,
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

// checkNewSignatures rejects m if the log already has signatures for the same release and
// certificate, or if m has more signatures than the release has artifacts. Monitors compare
// the HSM's signature counter with the log, so such a statement could account for
// signatures that were made in secret.
//
// m.Release must be in the log.
func (x *followerState) checkNewSignatures(m attest.SignaturesMade) error {
	i := x.byID[m.Release]
	if certificate, known := x.internedIndex[m.Certificate]; known {
		if at, twice := x.signatures[signedKey{i, certificate}]; twice {
			return fmt.Errorf("signatures by certificate %s on release %s are in the log already, at entry %d", m.Certificate, m.Release.Short(), at)
		}
	}
	if n := int(x.releases[i].fileCount); len(m.Signatures) > n {
		return fmt.Errorf("%d signatures on release %s, in which %d artifacts were decided", len(m.Signatures), m.Release.Short(), n)
	}
	return nil
}

// HasSignatures reports whether the log has a signatures-made statement for release and
// certificate.
func (f *Follower) HasSignatures(release attest.Digest, certificate string) bool {
	i, opened := f.state.byID[release]
	certificateIndex, known := f.state.internedIndex[certificate]
	_, signed := f.state.signatures[signedKey{i, certificateIndex}]
	return opened && known && signed
}

// HasRPMHeaders reports whether any decision in the log is about the header of an rpm package.
func (f *Follower) HasRPMHeaders() bool { return len(f.state.rpmHeaders) > 0 }

// maxReleases keeps the position of every release within a uint32.
const maxReleases = 1<<32 - 2

// intern returns the position of s in x.interned, and adds s if it is new.
func (x *followerState) intern(s string) uint32 {
	i, known := x.internedIndex[s]
	if !known {
		i = uint32(len(x.interned))
		x.interned = append(x.interned, s)
		x.internedIndex[s] = i
	}
	return i
}

// learnDecision records a release's decision, and indexes its files by name, by package and
// by content.
func (x *followerState) learnDecision(at int64, fact *Fact) error {
	d := fact.Decision
	if d == nil {
		return errInconsistentFact
	}
	i, known := x.byID[d.Release]
	if !known || x.releases[i].decisionIndex >= 0 {
		return errInconsistentFact
	}
	r := &x.releases[i]
	r.decision = fact.Statement
	r.decisionIndex = at
	r.decidedAt = d.Decided
	r.signer = x.intern(d.Signer)
	r.ground = x.intern(string(d.Ground))
	r.fileCount = uint16(len(d.Artifacts))
	r.firstFile = uint32(len(x.files))
	r.late = fact.Late != ""
	suite := x.interned[r.suite]
	if x.names[suite] == nil {
		x.names[suite] = map[string]nameOwner{}
	}
	for _, a := range d.Artifacts {
		x.files = append(x.files, a.SHA256)
		x.sha512s = append(x.sha512s, contentKeyOf(a.SHA512))
		x.learnSpelling(i, a.Name)
		// A name stays bound to the first release that decided it, unless that decision is
		// void (see [followerState.decisionCounts]). The name then passes to this release.
		owner, taken := x.names[suite][a.Name]
		if !taken || !x.decisionCounts(&x.releases[owner.release]) {
			x.names[suite][a.Name] = nameOwner{uint32(len(x.files) - 1), r.source, i}
		}
		x.learnPackage(r, a.Name, uint32(len(x.files)-1))
		key := contentKeyOf(a.SHA512)
		if _, before := x.firstByContent[key]; before {
			x.laterByContent[key] = append(x.laterByContent[key], i)
			x.sharedSHA512[a.SHA256] = a.SHA512
		} else {
			x.firstByContent[key] = i
		}
	}
	x.learnRPMHeaders(d.Artifacts)
	return nil
}

// decisionOf returns the decision about a release, or nil if the log has none.
func (x *followerState) decisionOf(r *releaseState) *Decided {
	if r.decisionIndex < 0 {
		return nil
	}
	return &Decided{
		Index: r.decisionIndex, Statement: r.decision, Release: r.id, At: r.decidedAt, Ground: attest.Ground(x.interned[r.ground]),
		Origin: x.versions[r.version].Log.Origin, Late: r.late, Signer: x.interned[r.signer],
	}
}
