package verify

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Follow returns the trust in the newest of some policies, oldest first, that are not trusted
// themselves. A later policy counts if the admins of the one before signed it, an earlier one if
// its successor names its digest. A later one that does not follow is [failure.Unverified].
func Follow(trust evidence.Trust, policies []*attest.Envelope) (evidence.Trust, error) {
	chain, err := trust.Chain()
	if err != nil {
		return trust, err
	}
	for _, e := range policies {
		if head, err := policy.ReadHead(e.Payload); err == nil && head.Serial < chain.Newest().Serial {
			continue
		}
		if err := chain.Add(e); err != nil {
			return trust, failure.New(failure.Unverified, err)
		}
	}
	var known []*attest.Envelope
	for _, v := range chain.Since(0) {
		known = append(known, v.Envelope)
	}
	return evidence.Trust{Policy: chain.Newest().Envelope, Witnesses: trust.Witnesses}.WithHistory(append(known, policies...))
}
