package verify

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// Anchored is the place of a release's decision in another transparency log.
type Anchored struct {
	Release  attest.Digest `json:"release"`
	Log      string        `json:"log"` // its origin
	Index    int64         `json:"index"`
	TreeSize int64         `json:"tree_size"`
}

// Anchor verifies the evidence in the file bundle, and then that the Sigstore bundle in the
// file anchor proves that another log contains its decision.
func Anchor(anchor, bundle string, trust evidence.Trust, log attest.VerifierKey) (Anchored, error) {
	b, err := ReadBundle(bundle)
	if err != nil {
		return Anchored{}, err
	}
	report, err := evidence.Verify(b, trust)
	if err != nil {
		return Anchored{}, err
	}
	data, err := userfile.ReadJSON(anchor, evidence.MaxAnchor)
	if err != nil {
		return Anchored{}, err
	}
	at, err := report.CheckAnchor(data, log)
	if err != nil {
		return Anchored{}, err
	}
	return Anchored{report.Release, at.Log, at.Index, at.TreeSize}, nil
}
