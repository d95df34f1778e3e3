package installcheck

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// alarmFile says why the last index of a repository was refused, until a later index verifies. The
// status shows it, because nobody reads what an unattended update prints.
const alarmFile = "alarm.txt"

// verifyIndexes verifies every index that may belong to an enabled repository. It rolls back each index that
// fails, and returns an error for it. If the user wants only warnings for an index, it warns and leaves the
// index in place.
func (s *survey) verifyIndexes(ctx context.Context) (refusals []error) {
	reasons := map[*source]error{}
	for _, x := range s.checked {
		reasons[x] = s.verifyIndex(ctx, x)
		if x.isNew {
			x.owner.clearAlarm()
		}
	}
	if ctx.Err() != nil {
		return []error{context.Cause(ctx)}
	}
	for _, x := range s.checked {
		reason := reasons[x]
		switch {
		case reason == nil:
		case onlyWarn(x.candidates):
			x.candidates[0].machine.Warning(x.describeFailure(reason))
		default:
			refusals = append(refusals, s.refuseIndex(x, reason))
		}
	}
	return refusals
}

func (x *source) describeFailure(reason error) error {
	return fmt.Errorf("%s: the index of %s does not verify: %w", x.candidates[0].name, x.Title, reason)
}

// refuseIndex records an alarm and rolls an index back. It returns an error that tells the user why, and which
// index the package manager now uses.
func (s *survey) refuseIndex(x *source, reason error) error {
	r := x.candidates[0]
	refusal := x.describeFailure(reason)
	r.raiseAlarm(x, reason)
	if isSuspicious(reason) {
		refusal = failure.New(failure.Unverified, x.adviseOnSuspicion(refusal))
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

// isSuspicious reports whether a reason to refuse an index can mean that somebody has misused the key.
func isSuspicious(reason error) bool {
	return failure.StatusOf(reason) != failure.Unavailable && !errors.Is(reason, policy.ErrUnreadable)
}

// adviseOnSuspicion adds advice to the refusal of an index. The user sees the worst possible cause first, a
// stolen key, and then the harmless causes.
func (x *source) adviseOnSuspicion(refusal error) error {
	r := x.candidates[0]
	missing := errors.Is(refusal, ErrMissing)
	hasOtherSuites := len(suitesWithIndex(r.chain.Newest(), r.Manager)) > 1
	if !x.IsAt(r.Location) || missing && hasOtherSuites {
		refusal = failure.Advise(refusal, "if you added this source for another suite of the same admins, enable that suite too")
	}
	if missing {
		refusal = failure.Advise(refusal, "a mirror that is being updated can cause this too; a later update then gets an index that verifies")
	}
	return r.adviseOfTheft(refusal)
}

// adviseOfTheft adds the advice to tell the admins that the key may be stolen. Their names come from the trust
// file, which a thief cannot change.
func (r *repository) adviseOfTheft(err error) error {
	newest := r.chain.Newest()
	return failure.Advise(err, "the signing key may be stolen; tell the admins of %s (%s), and do not rely on the repository's server to reach them",
		newest.Log.Origin, words.Names(newest.Admins.Keys))
}

// raiseAlarm writes the reason for refusing an index to the alarm file. It does so even if the evidence was
// only unavailable, because a thief can cause that too.
func (r *repository) raiseAlarm(x *source, reason error) {
	alarm := fmt.Errorf("at %v, the index of %s did not verify: %v", attest.At(r.machine.Now()), x.Title, reason.Error())
	switch {
	case isSuspicious(reason):
		alarm = failure.InlineAdvice(r.adviseOfTheft(alarm))
	case osfile.Exists(r.path(alarmFile)):
		return // keep the earlier alarm, which may be more serious
	}
	text := []byte(alarm.Error())
	if err := installFile(r.path(alarmFile), text); err != nil {
		r.machine.Warning(err)
	}
}

func (r *repository) clearAlarm() {
	if err := osfile.IgnoreMissing(os.Remove(r.path(alarmFile))); err != nil {
		r.machine.Warning(err)
	}
}

// checkAlarm returns the reason for which the last index was refused, or nil.
func (r *repository) checkAlarm() error {
	text, err := os.ReadFile(r.path(alarmFile))
	if err != nil {
		return osfile.IgnoreMissing(err)
	}
	return failure.Advise(errors.New(string(text)), "this is cleared when you run enable again, or when a later index verifies: update the package lists, and run %s",
		r.machine.Command("refresh"))
}
