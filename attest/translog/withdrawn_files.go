package translog

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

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
