package translog

import (
	"errors"
	"fmt"
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Follower reads a log from its first entry on, and answers queries about it: which
// releases were opened, decided and withdrawn, which file names are taken, what was signed
// by approval, and which policies are in force. It verifies each entry against the policies
// that have been in force so far (see [Follower.InForce]), and summarizes the entry as a
// [Fact]. An entry that breaks a rule is not applied, and its [Fact].Problem gives the
// reason.
//
// Call [Follower.Append] with new entries, then [Follower.Advance] with a checkpoint whose
// signature you have verified. That confirms that the log signed these entries. Do not
// query the follower between the two calls, because the new entries are not yet confirmed.
//
// The pinned policy is the one that the caller trusts from the start. Followers that read
// the same entries reach the same state whichever policy of the chain is pinned, except as
// described at [Fact.MayBePolicy]. Queries may run concurrently with each other, but not
// with a method that changes the follower.
type Follower struct {
	policies  policies
	isTrusted func(leaf attest.Digest) bool // see [Follower.Trust]; may be nil

	tree      Range      // the tree of all entries that were read
	confirmed Checkpoint // the checkpoint of the last successful Advance

	state followerState
}

// NewFollower returns a follower that has read no entries. The newest policy in chain is
// the pinned policy, and any others are its known predecessors. The follower adds the
// policies that it finds in the log to chain. From then on the caller may add only older
// policies, with [policy.Chain.Trace].
func NewFollower(chain *policy.Chain) *Follower {
	f := &Follower{
		policies:  policies{known: chain, entries: map[attest.Digest]int64{}},
		confirmed: Checkpoint{Root: emptyRoot},
		state:     newFollowerState(),
	}
	// The caller may pass no policy at all. The follower then only represents an empty log.
	if chain != nil && len(chain.Since(0)) > 0 {
		f.policies.pinned = chain.Newest()
	}
	return f
}

// Trust makes the follower skip the signature check of a leaf if isTrusted returns true for
// the leaf's hash. This speeds up reading for a party that signed those entries itself.
func (f *Follower) Trust(isTrusted func(leaf attest.Digest) bool) { f.isTrusted = isTrusted }

// Size returns the number of entries that were read.
func (f *Follower) Size() int64 { return f.tree.Size() }

// Root returns the root hash of the entries that were read.
func (f *Follower) Root() tlog.Hash { return f.tree.Root() }

// Confirmed returns the checkpoint of the last successful [Follower.Advance].
func (f *Follower) Confirmed() Checkpoint { return f.confirmed }

// Chain returns the policies that are known so far. Its newest policy is
// [Follower.InForce], unless the log has not reached the pinned policy yet; see
// [Follower.Pending].
func (f *Follower) Chain() *policy.Chain { return f.policies.known }

// Append reads the next entries of the log and returns a fact for each. If an entry fails, the
// follower has read the entries before it, and Append returns their facts with the error. Errors
// can wrap [ErrMissingBody], [ErrOldPolicy], [policy.ErrOtherChain] or [policy.ErrUnreadable].
func (f *Follower) Append(entries []Entry) ([]Fact, error) {
	facts := make([]Fact, 0, len(entries))
	for _, e := range entries {
		fact, err := f.Read(e)
		if err != nil {
			return facts, err
		}
		if err := f.Learn(fact); err != nil {
			return facts, err
		}
		facts = append(facts, fact)
	}
	return facts, nil
}

// Learn applies the fact for the next entry, as returned by [Follower.Read] or loaded from
// storage. It does not verify the entry again. It returns an error if it finds the fact
// inconsistent with the earlier facts, or with the pinned policy ([policy.ErrOtherChain]).
func (f *Follower) Learn(fact Fact) error {
	index := f.Size()
	if err := f.state.learn(&f.policies, index, &fact); err != nil {
		return fmt.Errorf("learning of log entry %d: %w", index, err)
	}
	return f.tree.Append(tlog.Hash(fact.Leaf))
}

// Advance checks that the entries read so far match checkpoint c, and records c as
// confirmed. The caller must have verified c's signature, and c.Size must equal
// [Follower.Size]. If the roots differ, the error wraps [ErrForked], and the caller must
// discard the follower.
func (f *Follower) Advance(c Checkpoint) error {
	if c.Size != f.Size() {
		return fmt.Errorf("checkpoint of size %d for %d entries", c.Size, f.Size())
	}
	if c.Root != f.Root() {
		return fmt.Errorf("%w: checkpoint of size %d is signed over other entries than those served", ErrForked, c.Size)
	}
	f.confirmed = c
	return nil
}

// Errors about file names. Within a suite, the first decision that contains a file name
// binds the name to its content and its source. The binding is permanent, even if the
// release is never signed.
var (
	ErrNameContent = errors.New("has other content in this suite already")
	ErrNameSource  = errors.New("belongs to another source in this suite")
)

// Release is the state of a release according to the log. A release is one attempt at a
// publisher's request, and its first log entry is called its opening.
type Release struct {
	Index       int64 // number of the opening's log entry, from 0
	Request     attest.Digest
	Policy      *policy.Version // in force at the opening
	Attempt     int
	Publisher   string
	Suite       string
	Source      string
	Tag, Commit string   // empty unless it is a release from Git
	Decision    *Decided // nil if there is none
	// Withdrawn is true if a withdrawal stops this release, even one that names another
	// attempt at the same request.
	Withdrawn bool
	// Reopened is true if the log has a later attempt at the same request, which means that
	// the coordinator gave this release up. It may have a decision nevertheless, for
	// example one that the witnesses saw too late.
	Reopened bool
	// Equivocators has an element for each logged proof that an operator voted for two
	// artifact sets: the name of one of that operator's rebuilders.
	Equivocators []string
	// Complainants are the rebuilders that complained about the decision, see
	// [attest.Complaint]. The complaints are not checked here; policy.Dispute.Judge does that.
	Complainants []string
	// Refused is the reason why the follower last rejected a signer's decision about this
	// release, or "".
	Refused string
}

// Decided is a decision in the log.
type Decided struct {
	Index     int64 // number of its log entry, from 0
	Statement attest.Digest
	Release   attest.Digest
	At        attest.Time
	Ground    attest.Ground
	Origin    string // name of the log in the decision's policy
	Signer    string // name of the statement key that signed it
	Late      bool   // its policy had ended when it was logged; see [Fact].Late
}

// Release returns the state of the release with the given ID, or false if the log has no
// opening for it.
func (f *Follower) Release(id attest.Digest) (Release, bool) {
	x := &f.state
	i, known := x.byID[id]
	if !known {
		return Release{}, false
	}
	r := &x.releases[i]
	return Release{
		Index: r.openingIndex, Request: r.request, Policy: x.versions[r.version], Attempt: int(r.attempt),
		Publisher: x.interned[r.publisher], Suite: x.interned[r.suite], Source: x.interned[r.source], Tag: x.interned[r.tag], Commit: x.interned[r.commit],
		Decision: x.decisionOf(r), Withdrawn: x.isWithdrawn(r),
		Reopened:     x.isReopened(r),
		Equivocators: slices.Clone(x.equivocators[id]), Complainants: slices.Clone(x.complainants[id]), Refused: x.refused[id],
	}, true
}

// Contradiction returns a description of the conflict if the log shows that the admins
// signed two different policies with the same serial, and no newer policy has come into
// force since. The caller must sign nothing in that case. Otherwise it returns "".
func (f *Follower) Contradiction() string { return f.state.contradicted }

// CheckName returns an error if an artifact may not have this name in the suite, because the
// log has a decision about the name with other content ([ErrNameContent]) or from another
// source ([ErrNameSource]).
func (f *Follower) CheckName(suite, source, name string, sha256 attest.Digest) error {
	x := &f.state
	owner, taken := x.names[suite][name]
	if !taken {
		return nil
	}
	refuse := func(why error) error {
		return fmt.Errorf("file name %s %w (log entry %d); publish it under another name or version", name, why, x.releases[owner.release].decisionIndex)
	}
	if x.interned[owner.source] != source {
		return refuse(fmt.Errorf("%w, %s", ErrNameSource, x.interned[owner.source]))
	}
	if x.files[owner.file] != sha256 {
		return refuse(ErrNameContent)
	}
	return nil
}

// decisionCounts reports whether the decision about r is still valid. A signed decision
// always is. An unsigned decision is void if it is late (its policy had ended), or if the
// coordinator has opened a later attempt at its request.
func (x *followerState) decisionCounts(r *releaseState) bool {
	if r.signed {
		return true
	}
	return !r.late && !x.isReopened(r)
}

// isReopened reports whether the log has a later attempt at a release's request.
func (x *followerState) isReopened(r *releaseState) bool {
	return x.reopened[r.request].after(attemptOrder{x.versions[r.version].Serial, int(r.attempt)})
}

// FirstDecision returns the first decision in the log about the file with the given
// SHA-512, among the suites whose artifacts certificate may sign. It returns false if there
// is none. The file's signature must name this decision, so that there is only one
// signature for each file and certificate.
//
// A decision counts even if its release was withdrawn later, since the file may have been
// signed before that. If the request has a later attempt, or the decision's policy had
// ended, the decision counts only if the log has signatures on it.
func (f *Follower) FirstDecision(sha512 attest.Digest512, certificate string) (Decided, bool) {
	return f.FirstDecisionSince(sha512, certificate, 0)
}

// FirstDecisionSince is like [Follower.FirstDecision], but skips decisions whose time is
// earlier than the argument from. Pass the start of the certificate's validity, because
// the certificate cannot have signed under an earlier decision.
func (f *Follower) FirstDecisionSince(sha512 attest.Digest512, certificate string, from attest.Time) (Decided, bool) {
	x := &f.state
	for _, i := range x.releasesWithBytes(sha512) {
		r := &x.releases[i]
		if !x.decisionCounts(r) || r.decidedAt < from {
			continue
		}
		suite, err := x.versions[r.version].Suite(x.interned[r.suite])
		if err == nil && suite.MaySign(certificate) == nil {
			return *x.decisionOf(r), true
		}
	}
	return Decided{}, false
}

// Deciding looks up the content of the file called name in suite, and returns the suite's
// releases whose decisions contain that content. It omits void decisions: those that are
// unsigned, and whose policy had ended or whose request has a later attempt. signed
// reports whether the log has signatures on any release with that content, in any suite.
func (f *Follower) Deciding(suite, name string) (releases []Release, signed bool) {
	x := &f.state
	owner, known := x.names[suite][name]
	if !known {
		return nil, false
	}
	// Usually only the release that owns the name decided this content. sharedSHA512 has
	// the contents that were decided more than once.
	deciding := []uint32{owner.release}
	if sha512, shared := x.sharedSHA512[x.files[owner.file]]; shared {
		deciding = x.releasesWithBytes(sha512)
	}
	for _, i := range deciding {
		r := &x.releases[i]
		signed = signed || r.signed
		if x.decisionCounts(r) && x.interned[r.suite] == suite {
			release, _ := f.Release(r.id)
			releases = append(releases, release)
		}
	}
	return releases, signed
}

// DecidedIn returns the SHA-256 of each artifact in the decision about a release.
func (f *Follower) DecidedIn(release attest.Digest) []attest.Digest {
	i, known := f.state.byID[release]
	if !known {
		return nil
	}
	return slices.Clone(f.state.filesOfRelease(&f.state.releases[i]))
}
