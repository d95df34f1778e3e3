package ledger

import (
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// RecallPolicies reads the policies from the ledger (the signer's copy of the log) in
// directory, and adds them to trust, a chain that ends with the policy that the operator
// has pinned. It does nothing if there is no ledger. Use it only for reports, because
// [ReadFacts] does not verify the ledger.
func RecallPolicies(directory string, trust *policy.Chain) error {
	begun, err := Begun(directory)
	if err != nil {
		return err
	}
	if !begun {
		return nil
	}
	err = ReadFacts(directory, func(f translog.Fact) error {
		if f.Record == nil || f.Record.Policy == nil {
			return nil
		}
		_, err := trust.Adopt(f.Record.Policy)
		return err
	})
	return withAdvice(err)
}
