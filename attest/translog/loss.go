package translog

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// KindLoss is the kind of entries that report file names and withdrawals as lost; see
// [attest.Loss]. Restoring the log from a backup drops its newest entries, but the file
// names that they bound and the withdrawals that they logged must still be enforced.
const KindLoss Kind = "loss"

// losses holds the lost items: the file names and withdrawals that were lost in a restore.
// A coordinator's signature alone is enough to report them. The follower therefore keeps
// them apart from the verified state, so that they never make a decision valid or free a
// name.
//
// An item arrives in a log entry ([losses.learn]), or from the caller ([Follower.Recall]).
// The follower enforces both alike, but only the former counts as logged.
//
// The admins can lift a logged item with a signed statement. If they name its ID, the item
// no longer forbids anything. If they name only the digest of the original withdrawal, its
// files may be signed again, but its request stays stopped.
type losses struct {
	logged map[attest.Digest]bool // the IDs of the lost items that the log has reported
	lifted map[attest.Digest]bool // the IDs of items and the digests of withdrawals that the admins have lifted
	// statements holds the digests of the original withdrawals that the log has reported as
	// lost. A repository's clients know only these digests, not the IDs.
	statements map[attest.Digest]bool

	// These maps hold the items, whether or not they are logged or lifted.
	names      map[lostKey][]attest.LostName
	bySpelling map[SpellingKey][]attest.LostName   // file names with a known version; see [Follower.CheckSpelling]
	byFile     map[attest.Digest][]*lostWithdrawal // by the SHA-256 of each file that they list
	byRequest  map[attest.Digest][]*lostWithdrawal
}

// lostKey identifies a lost name. As in the log, a file name is unique within its suite,
// and a tag name within its project. project is empty for a file name.
type lostKey struct{ suite, project, name string }

// lostWithdrawal is a lost withdrawal with its ID, and the log entry at which the follower learned of
// it.
type lostWithdrawal struct {
	attest.LostWithdrawal

	id    attest.Digest
	index int64
}

func newLosses() losses {
	return losses{
		logged:     map[attest.Digest]bool{},
		statements: map[attest.Digest]bool{},
		lifted:     map[attest.Digest]bool{},
		names:      map[lostKey][]attest.LostName{},
		bySpelling: map[SpellingKey][]attest.LostName{},
		byFile:     map[attest.Digest][]*lostWithdrawal{},
		byRequest:  map[attest.Digest][]*lostWithdrawal{},
	}
}

func lostKeyOf(n attest.LostName) lostKey {
	if n.Tag {
		return lostKey{n.Suite, policy.NormalName(n.Source), n.Name}
	}
	return lostKey{suite: n.Suite, name: n.Name}
}

// readLoss reads a coordinator's statement of what was lost in a restore. It accepts only
// coordinators of the policy in force, so that the admins can silence a coordinator by
// removing it from the policy.
func (r *entryReader) readLoss() error {
	l, err := attest.ParseLoss(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	if err := r.authenticate(KindLoss, l.Coordinator, (*policy.Policy).CoordinatorKey, &r.f.InForce().Policy); err != nil {
		return err
	}
	r.fact.Loss = &l.Lost
	return nil
}

// learn records the items that the entry at log index at reports, and marks them as
// logged. It marks them last, because [losses.add] skips logged withdrawals.
func (x *losses) learn(at int64, lost *attest.Lost) error {
	if lost == nil {
		return errInconsistentFact
	}
	x.add(at, *lost)
	for _, id := range lost.IDs() {
		x.logged[id] = true
	}
	for _, w := range lost.Withdrawals {
		x.statements[w.Statement] = true
	}
	return nil
}

// canLift reports whether d is the ID of an item that the log has reported as lost, or the
// digest of a withdrawal that it has reported as lost.
func (x *losses) canLift(d attest.Digest) bool { return x.logged[d] || x.statements[d] }

// add records the names and withdrawals in lost, as of log index at. It skips names that it
// already has, and withdrawals that an earlier log entry reported.
func (x *losses) add(at int64, lost attest.Lost) {
	for _, n := range lost.Names {
		key := lostKeyOf(n)
		if slices.Contains(x.names[key], n) {
			continue
		}
		x.names[key] = append(x.names[key], n)
		if n.Version != "" && !n.Tag {
			spellingKey := SpellingKeyOf(n.Suite, n.Source, n.Name)
			x.bySpelling[spellingKey] = append(x.bySpelling[spellingKey], n)
		}
	}
	for _, w := range lost.Withdrawals {
		item := &lostWithdrawal{w, w.ID(), at}
		if x.logged[item.id] {
			continue
		}
		for _, file := range w.Files {
			x.byFile[file] = append(x.byFile[file], item)
		}
		if !w.Request.IsZero() {
			x.byRequest[w.Request] = append(x.byRequest[w.Request], item)
		}
	}
}

// Recall makes the follower enforce losses that the caller knows of from another source, as
// if the last entry had reported them. They do not count as logged, and appear in no
// [Fact].
func (f *Follower) Recall(lost attest.Lost) { f.state.losses.add(f.Size()-1, lost) }

// Lacks returns the items of lost that are missing from the log: it has neither reported
// them as lost nor recorded them again.
func (f *Follower) Lacks(lost attest.Lost) (lacking attest.Lost) {
	x := &f.state
	for _, n := range lost.Names {
		if !f.hasName(n) && !x.losses.logged[n.ID()] {
			lacking.Names = append(lacking.Names, n)
		}
	}
	for _, w := range lost.Withdrawals {
		if !x.losses.logged[w.ID()] && !x.hasWithdrawal(w) {
			lacking.Withdrawals = append(lacking.Withdrawals, w)
		}
	}
	return lacking
}

// hasName reports whether the log itself binds the name in n: a file name by a valid
// decision, or a tag name by a signed decision about the same content.
func (f *Follower) hasName(n attest.LostName) bool {
	if !n.Tag {
		_, decided := f.DecidedFile(n.Suite, n.Name)
		return decided
	}
	signed := func(s *ApprovedState) bool { return s.Signed && s.Approval.SHA256 == n.SHA256 }
	tag := tagName{n.Suite, policy.NormalName(n.Source), n.Name}
	return slices.ContainsFunc(f.state.approvals.byTag[tag], signed)
}

// hasWithdrawal reports whether the log has the withdrawal itself, and the decisions about all
// files that it covers.
func (x *followerState) hasWithdrawal(w attest.LostWithdrawal) bool {
	same := func(logged withdrawal) bool { return logged.statement == w.Statement }
	// A withdrawal without a request names a single file.
	if w.Request.IsZero() {
		return len(w.Files) == 1 && slices.ContainsFunc(x.fileWithdrawals[w.Files[0]], same)
	}
	if !slices.ContainsFunc(x.withdrawals[w.Request], same) {
		return false
	}
	decided := x.filesOfRequest(w.Request)
	for _, file := range w.Files {
		if !slices.Contains(decided, file) {
			return false
		}
	}
	return true
}

// LostNames returns the lost items that bind the name in n to content, except those that
// the admins have lifted. It uses only n's suite and name and, if n is a tag, its source.
func (f *Follower) LostNames(n attest.LostName) []attest.LostName {
	lifted := func(lost attest.LostName) bool { return f.Lifted(lost.ID()) }
	return slices.DeleteFunc(slices.Clone(f.state.losses.names[lostKeyOf(n)]), lifted)
}

// checkLostSpelling returns an error if a lost item that is not lifted binds another
// spelling of file's name to different content; see [Follower.CheckSpelling]. It skips lost
// items whose version is not known.
func (f *Follower) checkLostSpelling(suite string, file NamedFile) error {
	for _, n := range f.state.losses.bySpelling[SpellingKeyOf(suite, file.Source, file.Name)] {
		lost := NamedFile{Source: n.Source, Version: n.Version, Name: n.Name, SHA256: n.SHA256}
		if n.Name != file.Name && file.Contradicts(lost) && !f.Lifted(n.ID()) {
			return fmt.Errorf("%v %w, under the name %s (signed before a restore); publish it under another name or version, "+
				"or, if that is false, have the admins lift the ID in the signer's log: reprosign withdraw lift %v", file, ErrNameContent, n.Name, n.ID())
		}
	}
	return nil
}

// Lifted reports whether the admins have lifted a withdrawal, or a lost item with this ID.
func (f *Follower) Lifted(id attest.Digest) bool { return f.state.losses.lifted[id] }

// LostWithdrawal returns a lost withdrawal that forbids signing the file with the given
// SHA-256 for publisher, or false if there is none. Call it before signing, in addition to
// [Follower.WithdrawnFile] and [Follower.Covered].
func (f *Follower) LostWithdrawal(sha256 attest.Digest, publisher string) (attest.LostWithdrawal, bool) {
	x := &f.state
	// A lost withdrawal covers the files that it lists, and the files that the current log
	// has decided for its request.
	candidates := slices.Clone(x.losses.byFile[sha256])
	for request, withdrawals := range x.losses.byRequest {
		if slices.Contains(x.decidedIfOpened(request), sha256) {
			candidates = append(candidates, withdrawals...)
		}
	}
	for _, w := range candidates {
		// An admin's withdrawal binds every publisher, a publisher's only that publisher.
		if x.losses.coversFiles(w) && (w.Role == attest.RoleAdmin || w.By == publisher) {
			return w.LostWithdrawal, true
		}
	}
	return attest.LostWithdrawal{}, false
}

// eachLostFile calls visit for each file that a lost withdrawal covers, regardless of the
// withdrawal's author.
func (x *followerState) eachLostFile(visit func(attest.Digest, Withdrawal)) {
	visitAll := func(file attest.Digest, withdrawals []*lostWithdrawal) {
		for _, w := range withdrawals {
			if x.losses.coversFiles(w) {
				visit(file, Withdrawal{Index: w.index, Role: w.Role, By: w.By})
			}
		}
	}
	for file, withdrawals := range x.losses.byFile {
		visitAll(file, withdrawals)
	}
	// The log that continues after the restore may have decided the request before the loss
	// was reported.
	for request, withdrawals := range x.losses.byRequest {
		for _, file := range x.decidedIfOpened(request) {
			visitAll(file, withdrawals)
		}
	}
}

// decidedIfOpened is like [followerState.filesOfRequest], but returns nil if the request is
// not in the log.
func (x *followerState) decidedIfOpened(request attest.Digest) []attest.Digest {
	if _, opened := x.lastAttempt[request]; !opened {
		return nil
	}
	return x.filesOfRequest(request)
}

// coversFiles reports whether a lost withdrawal forbids its files. The admins can lift it by its ID or
// by the digest of the original withdrawal.
func (x *losses) coversFiles(w *lostWithdrawal) bool {
	return !w.OnlyRelease && !x.lifted[w.id] && !x.lifted[w.Statement]
}

// stopsRequest reports whether request has a lost withdrawal whose ID the admins have not
// lifted. Such a withdrawal ends all attempts at the request.
func (x *losses) stopsRequest(request attest.Digest) bool {
	return slices.ContainsFunc(x.byRequest[request], func(w *lostWithdrawal) bool { return !x.lifted[w.id] })
}
