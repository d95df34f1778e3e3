package policyedit

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// KeyReview is the result of [ReviewKeys].
type KeyReview struct {
	Warnings []string // about retired keys that return, and about gaps in the known policies
	Refusal  error    // nil unless a returning key was declared stolen
}

// ReviewKeys checks whether next brings back retired keys, which are keys that an earlier
// policy has removed. known lists the earlier policies, oldest first, and must not be
// empty.
func ReviewKeys(known []*policy.Version, next *policy.Policy) (review KeyReview) {
	for _, key := range policydiff.Returning(known, next) {
		review.Warnings = append(review.Warnings,
			fmt.Sprintf("policy %d brings back a retired key: %v; whoever has a copy of that key can use it again", next.Serial, key))
		if key.StolenIn != 0 && review.Refusal == nil {
			review.Refusal = failure.Advise(failure.Usagef("policy %d must not contain %v", next.Serial, key),
				"nothing was changed; its owner needs a new key (docs/operate/lost-key.md)")
		}
	}

	// Warn of gaps, in which a key may have been retired unseen. If the oldest known policy
	// has a predecessor, the start of the history is missing.
	oldest := known[0]
	last := known[len(known)-1]
	if !oldest.Previous.IsZero() && policydiff.AddsKeys(&last.Policy, next) {
		review.Warnings = append(review.Warnings, fmt.Sprintf("the policies before policy %d are not known here, and may have retired a key that policy %d adds; "+
			"if any of its parties has been in the policy before, first get the admins' trust.json, and use it in place of policy %d", oldest.Serial, next.Serial, last.Serial))
	}
	// After a restore, an admin signs without a coordinator, and may have only an old trust file.
	if !next.Previous.IsZero() && next.Previous != last.Digest {
		review.Warnings = append(review.Warnings, fmt.Sprintf("policy %d does not directly follow policy %d, the newest policy that is known here; "+
			"a key that a later policy removed can come back without being listed as a change; "+
			"before you sign, compare with the admins' newest trust.json, by passing it with --trust", next.Serial, last.Serial))
	}
	return review
}

// reviewKeys passes the warnings of [ReviewKeys] for next to p.Warn, and returns its
// refusal.
func (p Proposal) reviewKeys(next *policy.Policy) error {
	known, err := p.Known()
	if err != nil {
		return err
	}
	review := ReviewKeys(known, next)
	if p.Warn != nil {
		for _, warning := range review.Warnings {
			p.Warn("%s", warning)
		}
	}
	return review.Refusal
}

// checkNotRetired returns an error if the join request r contains retired keys. It is
// called when the policy already has a party of the same name. Such a request comes from a
// machine that has missed the party's new keys, and must not replace them.
func checkNotRetired(r policydiff.JoinRequest, known []*policy.Version) error {
	retired := r.RetiredKeys(known)
	if len(retired) == 0 {
		return nil
	}
	return failure.Advise(failure.Usagef("this is an old request of %s %s: it has %v", r.RequestedRole(), r.Party(), retired[0]),
		"the policy needs no change; whoever has sent the request must use the newer keys of %s, or create new keys in a new directory (docs/operate/lost-key.md#a-partys-keys-were-replaced)", r.Party())
}

// known is like [Proposal.Known] for the signed draft d and the history in its file. If
// that fails, it returns only d.
func (d Draft) known() []*policy.Version {
	signed := &policy.Version{Policy: d.Policy, Digest: d.Envelope.Digest(), Envelope: d.Envelope}
	known, err := Proposal{Current: signed, Earlier: d.History}.Known()
	if err != nil { // The draft lacks signatures, which [Draft.verify] reports.
		return []*policy.Version{signed}
	}
	return known
}
