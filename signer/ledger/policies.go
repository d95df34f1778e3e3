package ledger

import (
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// RecallPolicies adds the policies of the ledger in a directory, if there is one, to a chain that
// ends with the pinned policy. Like [ReadFacts], it is only for reports.
func RecallPolicies(directory string, trust *policy.Chain) error {
	if begun, err := Begun(directory); !begun {
		return err
	}
	return advised(ReadFacts(directory, func(f translog.Fact) (err error) {
		if f.Record != nil && f.Record.Policy != nil {
			_, err = trust.Adopt(f.Record.Policy)
		}
		return err
	}))
}
