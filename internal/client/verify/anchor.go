package verify

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// Anchored is the position of a release's decision in an external transparency log.
type Anchored struct {
	Release attest.Digest `json:"release"`
	Log     string        `json:"log"` // the origin of the log
	// the index of the entry in that log
	Index int64 `json:"index"`
	// the size of that log in the inclusion proof
	TreeSize int64 `json:"tree_size"`
}

// Anchor verifies the evidence at bundlePath. It then checks that the Sigstore bundle at
// anchorPath proves the decision's inclusion in the external log whose key is logKey.
func Anchor(anchorPath, bundlePath string, trust evidence.Trust, logKey attest.VerifierKey) (Anchored, error) {
	b, err := ReadBundle(bundlePath)
	if err != nil {
		return Anchored{}, err
	}
	report, err := evidence.Verify(b, trust)
	if err != nil {
		return Anchored{}, err
	}
	data, err := userfile.ReadJSON(anchorPath, evidence.MaxAnchor)
	if err != nil {
		return Anchored{}, err
	}
	at, err := report.CheckAnchor(data, logKey)
	if err != nil {
		return Anchored{}, err
	}
	return Anchored{report.Release, at.Log, at.Index, at.TreeSize}, nil
}
