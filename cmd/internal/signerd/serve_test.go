package signerd

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/key"
)

func TestASignerThatCanLoadNoCertificateGivesTheDevicesReason(t *testing.T) {
	t.Parallel()
	in := install(t)
	s := in.start(t)
	for _, kind := range []error{key.ErrLocked, key.ErrMisconfigured} {
		s.loadedDigests, s.device = nil, &troubled{in.machine.device, []error{kind, kind}}
		s.report(t.Context(), s.loadAll(t.Context(), in.machine.settings))
		for _, reply := range []bus.SignReply{
			s.waiting.Sign(t.Context(), bus.SignRequest{}), s.waiting.CheckIndex(t.Context(), nil),
			s.waiting.DecideIndex(t.Context(), nil), s.waiting.SignIndex(t.Context(), nil, attest.Digest{}),
			s.waiting.DecideApproved(t.Context(), nil, nil), s.waiting.SignApproved(t.Context(), nil, nil),
		} {
			if reply.Error == nil || reply.Error.Kind != bus.KindUnavailable {
				t.Fatalf("%v: got %+v, expected a refusal that is retried", kind, reply)
			}
			if reply.Error.Message != key.Fault(kind) {
				t.Errorf("%v: got %q, expected one sentence without details", kind, reply.Error)
			}
		}
	}
	s.device = &troubled{in.machine.device, []error{key.ErrMisconfigured}}
	s.report(t.Context(), s.loadAll(t.Context(), in.machine.settings))
	if refusal := s.waiting.refusal.Load(); refusal != nil {
		t.Errorf("one deleted key stops the other: %v", refusal)
	}
}
