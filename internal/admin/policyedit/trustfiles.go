package policyedit

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// OutdatedTrust describes the drawback of keeping an old trust file, the file with the
// policy that a verifier trusts. The result is a phrase without a subject, such as "still
// accepts the stolen key". pinned is the policy in that file, and current is the policy in
// force. It returns "" if the file needs no update, which is the usual case, because
// verifiers follow later policies.
func OutdatedTrust(pinned, current *policy.Policy) string {
	switch {
	case slices.ContainsFunc(current.Stolen, func(s policy.Stolen) bool { return !declaresTheft(pinned, s) }):
		return "still accepts the stolen key"
	case pinned.Insecure && !current.Insecure:
		return "still accepts the insecure policy, and its results say so"
	case !sameWitnesses(pinned.Witnesses, current.Witnesses):
		return "counts only the witnesses that it names"
	default:
		return ""
	}
}

// declaresTheft reports whether p declares s.Key stolen, from the log index s.Since or
// earlier.
func declaresTheft(p *policy.Policy, s policy.Stolen) bool {
	_, known := p.StolenAt(s.Key, s.Since)
	return known
}

// sameWitnesses reports whether a and b have the same quorum, and the same keys and
// operators in the same order. It ignores the URLs, which verifiers do not use.
func sameWitnesses(a, b policy.Witnesses) bool {
	same := func(x, y policy.Witness) bool { return x.Key.String() == y.Key.String() && x.Operator == y.Operator }
	return a.Quorum == b.Quorum && slices.EqualFunc(a.Keys, b.Keys, same)
}
