package translog

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/canonical"
)

// Entry is one log entry with everything needed to read it: the leaf, the statement that
// the leaf commits to, and the envelopes that the statement refers to. Its content is
// unverified; a [Follower] verifies it.
type Entry struct {
	Index int64  `json:"index"`
	Leaf  []byte `json:"leaf"`
	// Envelope is the signed statement, whose [BodyDigest] is in the leaf. It is nil if the
	// server of the log no longer has it.
	Envelope *attest.Envelope `json:"envelope,omitzero"`
	// Bodies are the envelopes that the statement refers to, in any order: the request of a
	// release that the statement opens, or the envelopes of other parties that a
	// coordinator logs with it.
	Bodies []*attest.Envelope `json:"bodies,omitempty"`
}

// Walk encodes or decodes the entry's canonical JSON as a part of a larger message; see
// package canonical.
func (e *Entry) Walk(w *canonical.Walk) {
	w.Text(`{`)
	if w.Has(`"bodies":`, `[]`, len(e.Bodies) > 0) {
		canonical.List(w, "", &e.Bodies, func(b **attest.Envelope) { canonical.Present(w, b).Walk(w) })
		w.Text(`,`)
	}
	if w.Has(`"envelope":`, `null`, e.Envelope != nil) {
		canonical.Present(w, &e.Envelope).Walk(w)
		w.Text(`,`)
	}
	canonical.Number(w, `"index":`, &e.Index)
	w.Base64(`,"leaf":`, &e.Leaf)
	w.Text(`}`)
}

// body returns the element of e.Bodies with the given digest, or nil if there is none.
func (e *Entry) body(digest attest.Digest) *attest.Envelope {
	for _, b := range e.Bodies {
		if b != nil && b.Digest() == digest {
			return b
		}
	}
	return nil
}
