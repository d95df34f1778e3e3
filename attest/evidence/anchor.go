package evidence

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// MaxAnchor is the maximum size in bytes of an anchor: a decision with the proof that an
// external transparency log contains it too.
const MaxAnchor = 2 * attest.MaxEnvelope

// Anchored is the position of a decision in an external transparency log.
type Anchored struct {
	Log      string // origin of the external log
	Index    int64
	TreeSize int64 // size of the tree that the inclusion proof is for
}

// CheckAnchor verifies that an external transparency log, whose key is log, contains the
// decision of r. data is the anchor: a Sigstore bundle with that log's inclusion proof
// (docs/spec/log.md). Errors wrap [ErrNotVerified].
//
// An anchor does not affect the verdict. It makes the decision visible to the monitors of
// the external log.
func (r *Report) CheckAnchor(data []byte, log attest.VerifierKey) (Anchored, error) {
	a, err := r.checkAnchor(data, log)
	if err != nil {
		return Anchored{}, notVerified("anchor", err)
	}
	return a, nil
}

func (r *Report) checkAnchor(data []byte, log attest.VerifierKey) (Anchored, error) {
	var s Sigstore
	if err := attest.UnmarshalStrict(data, MaxAnchor, &s); err != nil {
		return Anchored{}, err
	}
	if s.Envelope == nil {
		return Anchored{}, errors.New("it contains no decision")
	}
	if s.Envelope.Digest() != r.decision {
		return Anchored{}, fmt.Errorf("it is not about decision %s", r.decision)
	}
	_, proof, err := s.Open(r.Policy.SignerKey, log)
	if err != nil {
		return Anchored{}, err
	}
	return Anchored{log.Name(), proof.Index, s.Material.Entries[0].InclusionProof.TreeSize}, nil
}
