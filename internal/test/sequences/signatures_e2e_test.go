//go:build e2e

package sequences_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// signatures records the responses of all signers. A signature counts from the moment that
// it leaves a signer, whether or not the coordinator stores it.
//
// A subject is the digest of a release's opening, of an index's request, or of an approved
// file's hash state.
type signatures struct {
	allowed sync.Map // of subjects
	made    sync.Map // from a subject to the signer and the kind of signature
	refused sync.Map // of releases that a signer has refused
}

func (s *signatures) allow(subject attest.Digest) { s.allowed.Store(subject, true) }

func (s *signatures) isRefused(subject attest.Digest) bool {
	_, refused := s.refused.Load(subject)
	return refused
}

// check fails the test if a signer has signed anything that the model has not allowed.
func (s *signatures) check(t *testing.T) {
	t.Helper()
	for subject, what := range s.made.Range {
		if _, allowed := s.allowed.Load(subject); !allowed {
			t.Fatalf("%v that the model forbids", what)
		}
	}
}

// watchedSigner forwards requests to a signer, and records its signatures and refusals.
type watchedSigner struct {
	bus.Signer

	name    string
	answers *signatures
}

func (w watchedSigner) Decide(ctx context.Context, q bus.DecideRequest) bus.DecideReply {
	reply := w.Signer.Decide(ctx, q)
	for i, result := range reply.Results {
		if isRefusal(result.Error) {
			w.answers.refused.Store(q.Cases[i].Opening.Digest(), true)
		}
	}
	return reply
}

// isRefusal reports whether e is a final refusal. It is false for the errors of a signer
// that is catching up with the log.
func isRefusal(e *bus.Error) bool {
	if e == nil {
		return false
	}
	return e.Kind == bus.KindDenied || e.Kind == bus.KindConflict || strings.Contains(e.Message, "is revoked")
}

func (w watchedSigner) Sign(ctx context.Context, q bus.SignRequest) bus.SignReply {
	reply := w.Signer.Sign(ctx, q)
	if isRefusal(reply.Error) {
		w.answers.refused.Store(q.Opening.Digest(), true)
	}
	return w.record("a release", q.Opening.Digest(), reply)
}

func (w watchedSigner) SignIndex(ctx context.Context, request *attest.Envelope, decision attest.Digest) bus.SignReply {
	return w.record("an index", request.Digest(), w.Signer.SignIndex(ctx, request, decision))
}

func (w watchedSigner) SignApproved(ctx context.Context, decision *attest.Envelope, state attest.State) bus.SignReply {
	return w.record("an approved file", attest.SHA256(state), w.Signer.SignApproved(ctx, decision, state))
}

func (w watchedSigner) record(what string, subject attest.Digest, reply bus.SignReply) bus.SignReply {
	if len(reply.Signatures) > 0 {
		w.answers.made.Store(subject, w.name+" has signed "+what)
	}
	return reply
}
