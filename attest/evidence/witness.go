package evidence

import (
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// describeCosigners returns a clause such as ", cosigned by a at T1 and b at T2", to be
// appended to a sentence about a log entry. It returns "" if by is empty.
func describeCosigners(by []translog.Cosignature) string {
	if len(by) == 0 {
		return ""
	}
	names := make([]string, len(by))
	for i, c := range by {
		names[i] = fmt.Sprintf("%s at %v", c.Witness, c.At)
	}
	return ", cosigned by " + strings.Join(names, " and ")
}

// checkWitnessTime checks the decision again with the times at which the witnesses cosigned
// the log, because the coordinator and the signer could lie about their clocks. It returns
// a description of the result. If v.allowTooLate is set and the bundle has no signatures, a
// decision that the witnesses saw too late is recorded in the report and is not an error.
func (v *verifier) checkWitnessTime() (string, error) {
	if v.witnesses.IsZero() {
		return "there are no witnesses: only coordinator and signer vouch for the time", nil
	}
	err := policy.Confirm(v.policyCase, v.decided.Decision, v.report.Seen)
	if v.allowTooLate && len(v.bundle.Signatures) == 0 && errors.Is(err, policy.ErrTooLate) {
		v.report.TooLate = err
		return fmt.Sprintf("the decision permits no signature, and the bundle has none: %v", err), nil
	}
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("the opening was seen at %v and the decision at %v, by %d of %d witnesses; by their clocks too, the release had not expired, and the keys were valid throughout",
		v.report.Seen.Opening, v.report.Seen.Decision, v.witnesses.Quorum, len(v.witnesses.Keys)), nil
}
