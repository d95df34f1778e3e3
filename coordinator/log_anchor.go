package coordinator

import (
	"github.com/reprosign/reprosign/attest"
)

// Unanchored is a logged decision that has no [Anchor] yet: it has not been added to the
// external transparency log, which gives independent proof of its existence.
type Unanchored struct {
	Release  attest.Digest
	Decision *attest.Envelope
	Leaf     []byte // the decision's entry in our log
	Attempts int    // attempts to anchor it, including this one
}

// Anchor is a decision's entry in an external transparency log.
type Anchor struct {
	Release attest.Digest
	Log     string // that log's origin
	Index   int64
	// Bundle is a Sigstore bundle v0.3 of the decision, with the external log's inclusion
	// proof instead of ours.
	Bundle []byte
	At     attest.Time // when it was stored; set by the store
}
