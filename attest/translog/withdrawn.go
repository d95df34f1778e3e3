package translog

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// withdrawal is the follower's record of a [Withdrawal].
type withdrawal struct {
	Withdrawal

	statement attest.Digest
	admin     attest.VerifierKey // the author's key if the author was an admin when it was logged, or zero
	attempt   int32              // the attempt number of the withdrawn release
	serial    uint64             // the serial number of that release's policy
	// onlyRelease is true if the withdrawal stops the release, but does not forbid its
	// files.
	onlyRelease bool
	// lifted is true if the admins have lifted the withdrawal. Its files may then be
	// signed again, but the release stays withdrawn.
	lifted bool
}

// Withdrawal is a logged statement with which an admin or a publisher stops a release or
// file. Role and By identify its author.
type Withdrawal struct {
	Index   int64         // number of its log entry, from 0
	Release attest.Digest // zero if the withdrawal names a file
	Role    attest.Role
	By      string
}

// Covered returns a logged withdrawal of a release that forbids signing the file with the
// given SHA-512 for publisher, or false if there is none.
//
// A release is one attempt at a request. Its withdrawal covers the files in the decisions
// about all attempts at that request. It covers no files if it is limited to the release
// itself, or once the admins have lifted it with a signed statement. A publisher's
// withdrawal applies only to requests of the same publisher.
//
// Use Covered only to decide whether to sign. A logged decision about such a file is still
// valid, since it can be older than the withdrawal.
func (f *Follower) Covered(sha512 attest.Digest512, publisher string) (Withdrawal, bool) {
	x := &f.state
	if len(x.withdrawals) == 0 {
		return Withdrawal{}, false
	}
	for _, i := range x.releasesWithBytes(sha512) {
		for _, w := range x.withdrawals[x.releases[i].request] {
			if w.forbidsFilesOf(publisher) {
				return w.Withdrawal, true
			}
		}
	}
	return Withdrawal{}, false
}

// forbidsFilesOf reports whether w forbids signing its files for publisher. A publisher's
// withdrawal binds only that publisher. Facts that older programs stored have no role, and
// count as an admin's withdrawal.
func (w withdrawal) forbidsFilesOf(publisher string) bool {
	return w.forbidsFiles() && (w.Role != attest.RolePublisher || w.By == publisher)
}

// forbidsFiles reports whether the withdrawal forbids its files to at least one publisher.
func (w withdrawal) forbidsFiles() bool { return !w.onlyRelease && !w.lifted }

// releasesWithBytes returns the positions in x.releases of the releases whose decisions
// contain a file with the given SHA-512, in the order of those decisions.
func (x *followerState) releasesWithBytes(sha512 attest.Digest512) []uint32 {
	key := contentKeyOf(sha512)
	first, known := x.firstByContent[key]
	if !known {
		return nil
	}
	return append([]uint32{first}, x.laterByContent[key]...)
}

// learnWithdrawal records the withdrawal of release r. It is stored by request, so that it
// also applies to later attempts.
func (x *followerState) learnWithdrawal(at int64, r *releaseState, record *RecordFact, inForce *policy.Version) {
	x.withdrawals[r.request] = appendIfNew(x.withdrawals[r.request], withdrawal{
		Withdrawal: Withdrawal{Index: at, Release: r.id, Role: record.Role, By: record.By},
		statement:  record.Bodies[0], attempt: r.attempt, serial: x.versions[r.version].Serial, onlyRelease: record.OnlyRelease,
		admin: adminOf(record, inForce),
	})
}

// appendIfNew appends w to known, unless known has the same statement. Anyone can replay a
// signed withdrawal, and that must not reinstate a withdrawal that the admins have lifted.
func appendIfNew(known []withdrawal, w withdrawal) []withdrawal {
	if slices.ContainsFunc(known, func(k withdrawal) bool { return k.statement == w.statement }) {
		return known
	}
	return append(known, w)
}

// isWithdrawn reports whether a withdrawal stops r. A withdrawal stops the release that it
// names, and the later releases of the same request: those with the same or a higher
// attempt number, and those under a newer policy. Lifting the withdrawal does not change
// that.
//
// A withdrawal of the request that was lost in a restore counts too, until the admins lift
// it by its ID.
func (x *followerState) isWithdrawn(r *releaseState) bool {
	if x.losses.stopsRequest(r.request) {
		return true
	}
	return slices.ContainsFunc(x.withdrawals[r.request], func(w withdrawal) bool {
		return w.attempt <= r.attempt || w.serial < x.versions[r.version].Serial
	})
}

// findWithdrawal returns the withdrawal with the given statement digest, or nil if the log
// has none. A linear search is enough, because withdrawals are few and it is needed only
// for lifting.
func (x *followerState) findWithdrawal(statement attest.Digest) *withdrawal {
	for _, byDigest := range []map[attest.Digest][]withdrawal{x.withdrawals, x.fileWithdrawals} {
		for _, withdrawals := range byDigest {
			for i := range withdrawals {
				if withdrawals[i].statement == statement {
					return &withdrawals[i]
				}
			}
		}
	}
	return nil
}

// learnLifts marks the withdrawals, or the items lost in a restore, with the given digests
// as lifted.
func (x *followerState) learnLifts(statements []attest.Digest) error {
	for _, d := range statements {
		w := x.findWithdrawal(d)
		if w == nil && !x.losses.canLift(d) {
			return errInconsistentFact
		}
		if w != nil {
			w.lifted = true
		}
		x.losses.lifted[d] = true
	}
	return nil
}

// WithdrawnFile returns a withdrawal that names the file with the given SHA-256. It returns
// false if there is none, or if the admins have lifted (canceled) all of them. For the
// files of withdrawn releases see [Follower.Covered]; call both before signing.
func (f *Follower) WithdrawnFile(sha256 attest.Digest) (Withdrawal, bool) {
	for _, w := range f.state.fileWithdrawals[sha256] {
		if !w.lifted {
			return w.Withdrawal, true
		}
	}
	return Withdrawal{}, false
}

// WithdrawnFiles returns the files that an index requested by publisher must not list, as a
// map from SHA-256 to the withdrawal. The result contains:
//
//   - the files that [Follower.WithdrawnFile] or [Follower.Covered] reports;
//   - the files that other publishers withdrew, because an index lists their packages too,
//     unless such a file also belongs to a release whose files are not withdrawn;
//   - the files of withdrawals that were lost in a restore of the log, without that
//     exception;
//   - for each rpm package among these, the SHA-256 of its header if the decision has it,
//     because the header stays the same if the package is signed again.
//
// Its cost depends on what was withdrawn, not on the length of the log.
func (f *Follower) WithdrawnFiles(publisher string) map[attest.Digest]Withdrawal {
	x := &f.state
	files := map[attest.Digest]Withdrawal{}
	add := func(file attest.Digest, w Withdrawal) {
		// The last withdrawal in the log wins, so that the result does not depend on map
		// iteration order.
		if w.Index >= files[file].Index {
			files[file] = w
		}
	}
	for request, withdrawals := range x.withdrawals {
		for _, file := range x.filesOfRequest(request) {
			for _, w := range withdrawals {
				// A withdrawal by an admin or by this publisher forbids the file outright.
				// Another publisher's does so unless a release that is not withdrawn has
				// the file too.
				if w.forbidsFilesOf(publisher) || (w.forbidsFiles() && !x.isInUnwithdrawnRelease(file)) {
					add(file, w.Withdrawal)
				}
			}
		}
	}
	for file := range x.fileWithdrawals {
		if w, withdrawn := f.WithdrawnFile(file); withdrawn {
			add(file, w)
		}
	}
	x.eachLostFile(add)
	// Iterate over a copy of the keys, because add extends the map.
	for _, file := range slices.Collect(maps.Keys(files)) {
		if header, isRPM := x.rpmHeaders[file]; isRPM {
			add(header, files[file])
		}
	}
	return files
}

// learnRPMHeaders records the header digest of each rpm package among a decision's
// artifacts.
func (x *followerState) learnRPMHeaders(artifacts []NamedBytes) {
	headers := map[string]attest.Digest{}
	for _, a := range artifacts {
		if file, d := attest.SplitDerived(a.Name); d == attest.DeriveRPMHeader {
			headers[file] = a.SHA256
		}
	}
	for _, a := range artifacts {
		if header, isRPM := headers[a.Name]; isRPM {
			x.rpmHeaders[a.SHA256] = header
		}
	}
}

// WithdrawnByAdmins returns the files that an admin's withdrawal forbids, as [attest.Key]
// values. Callers use it to grant permissions, so it omits withdrawals whose author was no
// longer an admin when they were logged, withdrawals by stolen keys, and withdrawals that
// were lost in a restore.
func (f *Follower) WithdrawnByAdmins() map[attest.Key]bool {
	return f.state.filesWithdrawnBy(func(w withdrawal) bool {
		return !w.admin.IsZero() && w.forbidsFiles() && !f.isByStolenAdmin(w)
	})
}

// isByStolenAdmin reports whether w is by an admin whose key the policy in force declares
// stolen as of w's log entry.
func (f *Follower) isByStolenAdmin(w withdrawal) bool {
	if w.admin.IsZero() {
		return false
	}
	_, stolen := f.InForce().StolenAt(w.admin, w.Index)
	return stolen
}

// filesWithdrawnBy calls counts for the withdrawals of releases and of files, and returns
// the files of those for which the result is true.
func (x *followerState) filesWithdrawnBy(counts func(withdrawal) bool) map[attest.Key]bool {
	files := map[attest.Key]bool{}
	for request, withdrawals := range x.withdrawals {
		if !slices.ContainsFunc(withdrawals, counts) {
			continue
		}
		for _, file := range x.filesOfRequest(request) {
			files[attest.KeyOf(file)] = true
		}
	}
	for file, withdrawals := range x.fileWithdrawals {
		if slices.ContainsFunc(withdrawals, counts) {
			files[attest.KeyOf(file)] = true
		}
	}
	return files
}

// adminOf returns the key that signed the withdrawal in record, if its author is an admin
// of inForce. Otherwise it returns the zero key. Facts that older programs stored have no
// signature, so for them it trusts the author's name.
func adminOf(record *RecordFact, inForce *policy.Version) attest.VerifierKey {
	if record.Role != attest.RoleAdmin {
		return attest.VerifierKey{}
	}
	key, err := inForce.AuthorKey(attest.RoleAdmin, record.By)
	if err == nil && record.Withdrawal != nil {
		_, err = attest.OpenWithdrawal(record.Withdrawal, inForce.AuthorKey)
	}
	if err != nil {
		return attest.VerifierKey{}
	}
	return key
}

// filesOfRequest returns the files that were decided in any attempt at request. The request
// must be in the log.
func (x *followerState) filesOfRequest(request attest.Digest) (files []attest.Digest) {
	i := x.lastAttempt[request]
	for {
		r := &x.releases[i]
		files = append(files, x.filesOfRelease(r)...)
		if r.previous == i { // The first attempt points to itself.
			return files
		}
		i = r.previous
	}
}

// filesOfRelease returns the files that were decided in a release.
func (x *followerState) filesOfRelease(r *releaseState) []attest.Digest {
	if r.decisionIndex < 0 {
		return nil
	}
	return x.files[r.firstFile:][:r.fileCount]
}

// isInUnwithdrawnRelease reports whether the withdrawn file was also decided in a release
// whose files no withdrawal covers.
func (x *followerState) isInUnwithdrawnRelease(file attest.Digest) bool {
	sha512, shared := x.sharedSHA512[file]
	// Only files that several releases decided are in sharedSHA512.
	if !shared {
		return false
	}
	return slices.ContainsFunc(x.releasesWithBytes(sha512), func(i uint32) bool {
		r := &x.releases[i]
		return slices.Contains(x.filesOfRelease(r), file) && !slices.ContainsFunc(x.withdrawals[r.request], withdrawal.forbidsFiles)
	})
}

// learnFileWithdrawal records a withdrawal that names a file.
func (x *followerState) learnFileWithdrawal(at int64, record *RecordFact, inForce *policy.Version) {
	x.fileWithdrawals[record.File] = appendIfNew(x.fileWithdrawals[record.File], withdrawal{
		Withdrawal: Withdrawal{Index: at, Role: record.Role, By: record.By}, statement: record.Bodies[0], admin: adminOf(record, inForce),
	})
}
