package verify

import (
	"errors"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Explain adds advice to an error that arises when evidence does not match the trust file,
// which holds the policy that the user trusts. It returns other errors, and nil, unchanged.
//
// It adds no advice for [evidence.ErrNeedsProof], which asks for a proof that a decision
// was logged before its policy ended. How to get that proof depends on the caller.
func Explain(err error) error {
	if advice := adviceOn(err); advice != "" {
		return failure.Advise(err, "%s", advice)
	}
	return err
}

// adviceOn returns the advice that [Explain] adds to err, or "".
func adviceOn(err error) string {
	switch {
	case errors.Is(err, evidence.ErrOtherInstallation):
		return "use the trust file of the installation that published the file; get it from its admins, not with the evidence"
	case errors.Is(err, evidence.ErrStolen):
		return "the admins have declared this key stolen, so the thief may have made the evidence; no proof changes that; " +
			"do not use the file unless it is rebuilt and signed again, or approved and signed by a new certificate"
	case errors.Is(err, evidence.ErrNeedsProof):
		return ""
	case errors.Is(err, evidence.ErrEnded):
		return AdviceOnLateDecision
	case errors.Is(err, translog.ErrNotWitnessed):
		return "if the log's witnesses were replaced since you got your trust file, ask the admins for the new one"
	case errors.Is(err, policy.ErrUnreadable):
		return "the evidence may be valid, but checking it requires a newer reprosign"
	case errors.Is(err, policy.ErrStale):
		return "your trust file does not follow from the policy of the evidence, which may have been lost in a restore; ask the admins"
	}
	return ""
}

// AdviceOnLateDecision is the advice for a decision that was logged after its policy had
// ended.
const AdviceOnLateDecision = "do not use the file; tell the admins, because keys of that policy may have been stolen"

// adviseOnEvidence is like [Explain], but falls back to advising a new download of evidence
// that does not verify. The advice points out that the subject itself, which what names
// ("file" or "tag"), was not checked.
func adviseOnEvidence(err error, what string) error {
	unchecked := "the " + what + " itself was not checked"
	switch advice := adviceOn(err); {
	case advice != "":
		return failure.Advise(err, "%s; %s", unchecked, advice)
	case failure.StatusOf(err) == failure.Unverified && !errors.Is(err, evidence.ErrNeedsProof):
		return failure.Advise(err, "%s; download its evidence again", unchecked)
	}
	return err
}

// adviseOnFile adds advice to the error for a file that does not verify against valid
// evidence. It leaves other failures, and errors that already have advice, unchanged.
func adviseOnFile(err error) error {
	switch {
	case len(failure.Advice(err)) > 0:
		return err
	case errors.Is(err, evidence.ErrUnsigned):
		return failure.Advise(err, "do not use the file; if its release is signed by now, download the evidence again")
	case failure.StatusOf(err) == failure.Unverified:
		return failure.Advise(err, "do not use the file; if it came from a mirror, download file and evidence again")
	}
	return err
}

// adviceOnUnexpected is the advice for valid evidence that does not meet the user's
// [Expected].
const adviceOnUnexpected = "the evidence is valid, but it does not meet the requirements that you passed; check where you got the file"

// adviseOnce adds advice to an error that has none.
func adviseOnce(err error, advice string) error {
	if len(failure.Advice(err)) > 0 {
		return err
	}
	return failure.Advise(err, "%s", advice)
}
