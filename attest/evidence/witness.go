package evidence

import (
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// describeCosigners is the end of a sentence about an entry of the log.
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

// checkWitnessTime judges the decision once more by the witnesses' time.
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
	return fmt.Sprintf("the opening was seen at %v and the decision at %v, by %d of %d witnesses; the decision was in time, and the keys were valid throughout",
		v.report.Seen.Opening, v.report.Seen.Decision, v.witnesses.Quorum, len(v.witnesses.Keys)), nil
}
