package translog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Errors that stop a follower.
var (
	// ErrMissingBody says that the server of the log did not return an envelope that an entry
	// refers to, or returned another one. The meaning of the entry is then unknown, and no
	// later entry may be read before it is.
	ErrMissingBody = errors.New("body missing")
	// ErrOldPolicy says that an entry refers to a policy that is older than the pinned one, so
	// that it cannot be verified. Start the follower with an older policy.
	ErrOldPolicy = errors.New("entry is under a policy older than the pinned one")
	// ErrForked says that the log signed other entries than those that were read, or two
	// different histories. Stop, and investigate.
	ErrForked = errors.New("log is forked")
)

// problem is why an entry changes nothing.
type problem struct{ why string }

func (p problem) Error() string { return p.why }

func problemf(format string, args ...any) error {
	return problem{attest.CleanReason(fmt.Errorf(format, args...).Error())}
}

// Read returns the fact for the next entry without changing the follower. If the entry breaks
// a rule there is no error, but [Fact].Problem says why. Errors wrap [ErrMissingBody],
// [ErrOldPolicy], [policy.ErrOtherChain] or [policy.ErrUnreadable].
func (f *Follower) Read(e Entry) (Fact, error) {
	if e.Index != f.Size() {
		return Fact{}, fmt.Errorf("log entry %d where entry %d is next", e.Index, f.Size())
	}
	if len(e.Leaf) == 0 || len(e.Leaf) > MaxLeaf {
		return Fact{}, malformed("log entry %d: leaf of %d bytes, 1 to %d allowed", e.Index, len(e.Leaf), MaxLeaf)
	}
	fact := Fact{Leaf: attest.Digest(LeafHash(e.Leaf)), Kind: KindForeign}
	err := f.read(&e, &fact)
	var p problem
	switch {
	case errors.As(err, &p):
		fact.Problem = p.why
	case err != nil:
		return Fact{}, fmt.Errorf("log entry %d: %w", e.Index, err)
	}
	return fact, nil
}

func (f *Follower) read(e *Entry, fact *Fact) error {
	body, signature, spki, err := openLeaf(e.Leaf)
	if err != nil {
		return problemf("%w", err)
	}
	if e.Envelope == nil || BodyDigest(e.Envelope) != body || len(e.Envelope.Signatures) != 1 ||
		!bytes.Equal(e.Envelope.Signatures[0].Sig, signature) {
		return fmt.Errorf("%w: statement %s", ErrMissingBody, body.Short())
	}
	r := reader{f: f, entry: e, fact: fact, spki: spki}
	parse := map[string]func() error{
		attest.OpeningType:        r.readOpening,
		attest.DecisionType:       r.readDecision,
		attest.SignaturesMadeType: r.readSignatures,
		attest.RecordType:         r.readRecord,
		attest.RevocationType:     r.readRevocation,
		attest.LossType:           r.readLoss,
		attest.IndexDecisionType:  r.readIndexDecision,
		attest.IndexSignedType:    r.readIndexSigned,

		attest.ApprovedDecisionType: r.readApprovedDecision,
		attest.ApprovedSignedType:   r.readApprovedSigned,
	}[attest.PredicateType(e.Envelope.Payload)]
	if parse == nil || e.Envelope.PayloadType != attest.StatementType {
		return problemf("statement of a type that does not belong in the log")
	}
	return parse()
}

// reader reads one entry, whose leaf fits its statement.
type reader struct {
	f     *Follower
	entry *Entry
	fact  *Fact
	spki  []byte // the key in the leaf
}

// authenticate checks that the statement is signed with the key of the leaf, and that
// one of the policies gives that key to its author.
func (r *reader) authenticate(kind Kind, author string, key func(*policy.Policy, string) (attest.VerifierKey, error), policies ...*policy.Policy) error {
	i := slices.IndexFunc(policies, func(p *policy.Policy) bool {
		k, err := key(p, author)
		return err == nil && bytes.Equal(k.SPKI(), r.spki)
	})
	if i < 0 {
		return problemf("%s: the policy gives %q another key than the leaf's, or none", kind, author)
	}
	k, err := key(policies[i], author)
	if err != nil {
		return problemf("%s: %w", kind, err)
	}
	if r.f.isTrusted == nil || !r.f.isTrusted(r.fact.Leaf) {
		if err := r.entry.Envelope.Verify(k); err != nil {
			return problemf("%s of %q: %w", kind, author, err)
		}
	}
	r.fact.Kind, r.fact.Statement = kind, r.entry.Envelope.Digest()
	return nil
}

// namedPolicy returns the policy that a statement names.
func (r *reader) namedPolicy(what string, digest attest.Digest, serial uint64) (*policy.Version, error) {
	p := &r.f.policies
	version, _ := p.find(digest)
	if oldest := p.known.Oldest(); version == nil && len(p.logged) == 0 && serial < oldest.Serial && !oldest.Previous.IsZero() {
		return nil, fmt.Errorf("%w: policy %d, but the oldest known policy is %d", ErrOldPolicy, serial, oldest.Serial)
	}
	if version == nil || version.Serial != serial {
		return nil, problemf("%s under policy %d, which is not in the log before it", what, serial)
	}
	return version, nil
}

func (r *reader) readOpening() error {
	o, err := attest.ParseOpening(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	version, err := r.namedPolicy("opening", o.Policy, o.PolicySerial)
	if err != nil {
		return err
	}
	if err := r.authenticate(KindOpening, o.Coordinator, (*policy.Policy).CoordinatorKey, &version.Policy); err != nil {
		return err
	}
	// The digest in the opening fixes what the request says. Who signed it is for
	// whoever decides to check: no signature is fixed by a digest of the payload.
	body := r.entry.body(o.Request)
	if body == nil {
		return fmt.Errorf("%w: request %s of an opening", ErrMissingBody, o.Request.Short())
	}
	request, err := attest.ParseRequest(body.Payload)
	if err != nil {
		return problemf("request of an opening: %w", err)
	}
	if _, err := version.Suite(request.Suite); err != nil {
		return problemf("request of an opening: %w", err)
	}
	if known, there := r.f.Release(r.fact.Statement); there {
		return problemf("opening is in the log already, at entry %d", known.Index)
	}
	git, _ := request.Recipe.Git()
	r.fact.Opening = &OpeningFact{
		Request: o.Request, Policy: o.Policy, Attempt: o.Attempt,
		Publisher: request.Publisher, Suite: request.Suite, Source: request.Source, Version: request.Version,
		Tag: git.Tag, Commit: git.Commit,
	}
	return nil
}

func (r *reader) readDecision() error {
	d, err := attest.ParseDecision(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	release, known := r.f.Release(d.Release)
	if !known {
		return problemf("decision about release %s, whose opening is not in the log before it", d.Release.Short())
	}
	if err := r.authenticate(KindDecision, d.Signer, (*policy.Policy).SignerKey, &release.Policy.Policy); err != nil {
		return err
	}
	fact := &DecisionFact{Release: d.Release, Signer: d.Signer, Decided: d.Decided, Ground: d.Ground, Set: d.Set}
	for _, a := range d.Artifacts {
		fact.Artifacts = append(fact.Artifacts, NamedBytes(a))
	}
	r.fact.Decision = fact
	switch {
	case d.Request != release.Request || d.Policy != release.Policy.Digest || d.PolicySerial != release.Policy.Serial:
		return problemf("decision names another request or policy than the opening of release %s", d.Release.Short())
	case release.Decision != nil:
		return problemf("release %s is decided already, at entry %d", d.Release.Short(), release.Decision.Index)
	}
	for _, a := range d.Artifacts {
		if err := r.f.CheckName(release.Suite, release.Source, a.Name, a.SHA256); err != nil {
			return problemf("%w", err)
		}
	}
	return r.judgeLateness(d, release)
}

// judgeLateness judges a decision by the end of its policy. Released coordinators could store one
// that the signer made just before it learned of the next policy. No other late decision was
// ever signed, so no other needs to be kept.
func (r *reader) judgeLateness(d attest.Decision, release Release) error {
	p := &r.f.policies
	late := p.whyLate(release.Policy, d.Decided)
	if late == "" {
		return nil
	}
	_, next := p.find(release.Policy.Digest)
	if next == nil || p.entries[next.Digest] < release.Index || !r.isSignerInForce(d.Signer) {
		return problemf("decision about release %s: %s", d.Release.Short(), late)
	}
	r.fact.Late = late
	return nil
}

// isSignerInForce reports whether the policy in force gives the leaf's key to a signer.
func (r *reader) isSignerInForce(name string) bool {
	k, err := r.f.InForce().SignerKey(name)
	return err == nil && bytes.Equal(k.SPKI(), r.spki)
}

func (r *reader) readSignatures() error {
	m, err := attest.ParseSignaturesMade(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	// The key that decided may have been followed by another one, and the device
	// signs for the newer.
	if err := r.authenticate(KindSignatures, m.Signer, (*policy.Policy).SignerKey, r.policiesSoFar()...); err != nil {
		return err
	}
	r.fact.Signatures = &SignaturesFact{Release: m.Release, Decision: m.Decision, Certificate: m.Certificate, Count: len(m.Signatures)}
	release, known := r.f.Release(m.Release)
	if !known || release.Decision == nil || release.Decision.Statement != m.Decision || release.Decision.Index != m.LogIndex {
		return problemf("signatures on a decision about release %s that is not at log entry %d", m.Release.Short(), m.LogIndex)
	}
	if err := r.f.index.checkNewSignatures(m); err != nil {
		return problemf("%w", err)
	}
	return nil
}

// policiesSoFar returns all policies so far, the newest first.
func (r *reader) policiesSoFar() []*policy.Policy {
	var all []*policy.Policy
	for _, v := range r.f.policies.soFar() {
		all = append(all, &v.Policy)
	}
	slices.Reverse(all)
	return all
}
