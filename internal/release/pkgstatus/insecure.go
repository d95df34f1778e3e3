package pkgstatus

import (
	"fmt"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
)

// Insecure reports whether a stored policy is marked as insecure, which permits weaker
// rules. It reads only this member, so that it also works on a policy of a later format
// that a newer coordinator has stored.
func Insecure(policy *attest.Envelope) (bool, error) {
	var p struct {
		Insecure bool `json:"insecure"`
	}
	if err := json.Unmarshal(policy.Payload, &p); err != nil {
		return false, fmt.Errorf("stored policy %s: %w", policy.Digest().Short(), err)
	}
	return p.Insecure, nil
}
