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
	// Envelope is the statement. The leaf contains the digest of its PAE. It is nil if the
	// server of the log no longer has it.
	Envelope *attest.Envelope `json:"envelope,omitzero"`
	// Bodies are the envelopes that the statement refers to, in any order: the request of an
	// opening, or the envelopes that a record adds to the log.
	Bodies []*attest.Envelope `json:"bodies,omitempty"`
}

// Walk reads or writes the entry as a part of a larger message; see package canonical.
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

// body returns the envelope whose payload has a digest, or nil if the entry has no such envelope.
func (e *Entry) body(digest attest.Digest) *attest.Envelope {
	for _, b := range e.Bodies {
		if b != nil && b.Digest() == digest {
			return b
		}
	}
	return nil
}
