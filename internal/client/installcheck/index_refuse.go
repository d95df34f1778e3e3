package installcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/pgpissuer"
)

// verifyIndexes verifies every index that the package manager has stored and that may
// belong to an enabled repository, one for which the user has turned on the check. It
// returns an error for each index that fails. It rolls such an index back to the last
// verified version, unless the cause is a disk fault. If the user wants only warnings for
// an index, it warns instead and leaves the index in place.
//
// It also removes stray lists (package lists that their Release file does not vouch for),
// and records them in s.strays.
func (s *survey) verifyIndexes(ctx context.Context) (refusals []error) {
	s.removeStrayListsOfOthers()

	// Verify each index. reasons has the error of each, or nil.
	reasons := map[*source]error{}
	for _, x := range s.checked {
		reasons[x] = s.verifyWithoutStrayLists(ctx, x)
	}

	// Settle the result of each index. A new version that verifies ends its source's alarm.
	for _, x := range s.checked {
		// Verifying a later index may have brought a newer policy, which applies to this
		// one too.
		if reasons[x] == nil {
			reasons[x] = x.verifyAgain(ctx)
		}
		if reasons[x] != nil {
			x.verified = nil
			x.isNew = false
		}
		if x.isNew {
			s.clearAlarm(x.Index)
		}
	}
	if ctx.Err() != nil {
		return []error{context.Cause(ctx)}
	}

	// Act on the failures.
	for _, x := range s.checked {
		reason := reasons[x]
		switch {
		case reason == nil:
		case onlyWarn(x.candidates):
			x.candidates[0].machine.Warning(x.describeFailure(reason))
		case IsDiskFault(reason):
			// The index stays, because rolling it back needs disk space too. The package
			// manager's hook checks it again before the next installation.
			r := x.candidates[0]
			refusals = append(refusals, r.machine.adviseOnDisk(fmt.Errorf("%s: checking the index of %s: %w", r.name, x.Title, reason)))
		default:
			refusals = append(refusals, s.refuseIndex(x, reason))
		}
	}
	return refusals
}

func (x *source) describeFailure(reason error) error {
	return fmt.Errorf("%s: the index of %s does not verify: %w", x.candidates[0].name, x.Title, reason)
}

// refuseIndex records an alarm, which the status shows until a later index verifies, and
// rolls the index back. It returns an error that tells the user why, and which index the
// package manager now uses.
func (s *survey) refuseIndex(x *source, reason error) error {
	r := x.candidates[0]
	refusal := x.describeFailure(reason)
	r.raiseAlarm(x, reason)
	if isSuspicious(reason) {
		refusal = failure.New(failure.Unverified, r.adviseOfTheft(x.adviseOnHarmlessCauses(refusal, reason)))
	}
	restored, err := s.rollBackIndex(x)
	switch {
	case err != nil:
		return fmt.Errorf("%w\n%s still has this index, so the hook will refuse its transactions: %w", refusal, r.Manager, err)
	case restored:
		return fmt.Errorf("%w\n%s keeps using the last verified index of this source", refusal, r.Manager)
	case r.Manager == policy.IndexPacman:
		refusal = failure.Advise(refusal, "pacman needs a database for each section, so comment out [%s] in pacman.conf if the problem persists", x.Location)
	}
	return fmt.Errorf("%w\n%s does not use this source until it has an index that verifies", refusal, r.Manager)
}

// isSuspicious reports whether a reason to refuse an index may point to a stolen signing
// key. Every reason does, except an unavailable server, a disk fault, a policy in a newer
// format, an index of another suite, and an index from before a change of keys or rules.
func isSuspicious(reason error) bool {
	harmless := []error{policy.ErrUnreadable, errOtherSuite, evidence.ErrNeedsProof}
	reasonIs := func(err error) bool { return errors.Is(reason, err) }
	return failure.StatusOf(reason) != failure.Unavailable && !IsDiskFault(reason) && !slices.ContainsFunc(harmless, reasonIs)
}

// adviseOnHarmlessCauses adds advice to the refusal of an index, for each cause other than a stolen key that
// fits the reason.
func (x *source) adviseOnHarmlessCauses(refusal, reason error) error {
	r := x.candidates[0]
	missing := errors.Is(reason, ErrMissing)
	isElsewhere := !x.IsAt(r.Location)
	switch {
	case x.unreadable != nil && r.Manager == policy.IndexApt:
		return failure.Advise(refusal, "if this source is somebody else's, set its Signed-By to a keyring that has none of the keys of %s", r.name)
	case x.isSignedOnlyByKeysOfKeyrings() && isElsewhere:
		refusal = failure.Advise(refusal, "no policy names its key, but a keyring of %s has had that key; only if this source is somebody else's, "+
			"remove its key from that keyring, and run %s", r.name, words.Shell("rm", r.path(keyringKeysFile)))
	case x.isSignedOnlyByKeysOfKeyrings():
		refusal = failure.Advise(refusal, "no policy names its key; every source at the enabled location is checked, so if this source does not use reprosign, remove it")
	}
	if isElsewhere || missing {
		refusal = failure.Advise(refusal, "if you added this source for another suite of the same admins, enable that suite too")
	}
	if missing {
		refusal = failure.Advise(refusal, "a mirror that is being updated can cause this too; a later update then gets an index that verifies")
	}
	return refusal
}

// isSignedOnlyByKeysOfKeyrings reports whether the index has readable signatures, but none
// by a key that a policy of its repository has named. Of the repositories that the index
// may belong to (x.candidates), it considers the first. The machine can know such a key
// only from the package manager's keyrings.
func (x *source) isSignedOnlyByKeysOfKeyrings() bool {
	signerKeys, err := x.readSigners()
	isInPolicy := func(id pgpissuer.KeyID) bool { return x.candidates[0].policyKeys[id] }
	return err == nil && !slices.ContainsFunc(signerKeys, isInPolicy)
}

// adviseOfTheft adds the advice to tell the admins that the key may be stolen. Their names come from the trust
// file, which a thief cannot change.
func (r *repository) adviseOfTheft(err error) error {
	newest := r.chain.Newest()
	return failure.Advise(err, "the signing key may be stolen; tell the admins of %s (%s), and do not rely on the repository's server to reach them",
		newest.Log.Origin, words.Names(newest.Admins.Keys))
}
