package bus

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Signer is the interface that a signer serves to the coordinators over NATS: Decide on the
// subject signer.v1.decide, and the other methods on signer.v1.sign. Clients use the
// methods of [Conn] and [SignerClient] with the same names.
//
// Signing takes two steps. The signer first issues a decision, its permission to sign, and
// signs only after the coordinator has logged that decision. Each step has one method for
// releases, one for repository indexes, and one for files and tags that people have
// approved instead of rebuilding them. For an approved file, state is the SHA-512 state
// after hashing it, which lets the signer sign without having the file. For a tag, state is
// empty.
//
// The methods are called concurrently. This package verifies no signature in a request, and
// the methods must expect nil envelopes.
type Signer interface {
	Decide(ctx context.Context, q DecideRequest) DecideReply
	// Sign is called only if q.Index and q.Approved are nil.
	Sign(ctx context.Context, q SignRequest) SignReply
	CheckIndex(ctx context.Context, request *attest.Envelope) SignReply
	DecideIndex(ctx context.Context, request *attest.Envelope) SignReply
	SignIndex(ctx context.Context, request *attest.Envelope, decision attest.Digest) SignReply
	DecideApproved(ctx context.Context, approval *attest.Envelope, state attest.State) SignReply
	SignApproved(ctx context.Context, decision *attest.Envelope, state attest.State) SignReply
}

// maxSignerRequests limits the concurrent requests on each of a signer's two subjects.
const maxSignerRequests = 4

// ServeSigner serves the coordinators' requests until ctx ends. NATS distributes the
// requests among the signers.
func (c *Conn) ServeSigner(ctx context.Context, signer Signer) error {
	// Stop a little before the caller's timeout, so that the reply still reaches it.
	const timeout = MaxSignerTime - 10*time.Second
	serve := func(name, subject string, handle handler) endpoint {
		return endpoint{
			name: name, subject: subject, handle: handle, limit: MaxMessage, atOnce: maxSignerRequests, timeout: timeout, callerRole: RoleCoordinator,
		}
	}
	return c.serveQueue(ctx, signerQueue, []endpoint{
		serve("decide", subjectDecide, typedHandler(MaxMessage,
			func(ctx context.Context, _ string, q DecideRequest) DecideReply { return signer.Decide(ctx, q) },
			func(DecideReply) *Error { return nil })),
		serve("sign", subjectSign, typedHandler(MaxMessage,
			func(ctx context.Context, _ string, q SignRequest) SignReply { return q.Dispatch(ctx, signer) },
			func(r SignReply) *Error { return r.Error })),
	})
}

// Dispatch calls the method of signer that matches q.
func (q SignRequest) Dispatch(ctx context.Context, signer Signer) SignReply {
	switch indexTask := q.Index; {
	case q.Approved != nil && indexTask != nil:
		return SignReply{Error: Errorf(KindInvalid, "request is about an index and an approval, must be about one")}
	case q.Approved != nil:
		return q.Approved.dispatch(ctx, signer)
	case indexTask == nil:
		return signer.Sign(ctx, q)
	case !indexTask.Decision.IsZero():
		return signer.SignIndex(ctx, indexTask.Request, indexTask.Decision)
	case indexTask.Check:
		return signer.CheckIndex(ctx, indexTask.Request)
	default:
		return signer.DecideIndex(ctx, indexTask.Request)
	}
}

// Decide asks a signer for decisions on releases. The encoded request must fit
// [MaxMessage].
func (c *Conn) Decide(ctx context.Context, q DecideRequest) (DecideReply, error) {
	return callRetrying[DecideReply](ctx, c, subjectDecide, MaxSignerTime, q)
}

// Sign asks a signer for signatures.
func (c *Conn) Sign(ctx context.Context, q SignRequest) (SignReply, error) {
	r, err := callRetrying[SignReply](ctx, c, subjectSign, MaxSignerTime, q)
	return r, replyError(err, r.Error)
}

// SignerConn is the transport of a [SignerClient]. [Conn] implements it.
type SignerConn interface {
	Decide(ctx context.Context, q DecideRequest) (DecideReply, error)
	Sign(ctx context.Context, q SignRequest) (SignReply, error)
}

// SignerClient has typed methods for the operations that share the signer's two subjects
// with Decide and Sign.
type SignerClient struct{ Conn SignerConn }

// CheckIndex asks for the verdict on a requested index. Nothing is decided or signed.
func (c SignerClient) CheckIndex(ctx context.Context, request *attest.Envelope) (SignReply, error) {
	return c.Conn.Sign(ctx, SignRequest{Index: &IndexTask{Request: request, Check: true}})
}

// DecideIndex asks for the verdict on a requested index and, if it may be signed, the decision.
func (c SignerClient) DecideIndex(ctx context.Context, request *attest.Envelope) (SignReply, error) {
	return c.Conn.Sign(ctx, SignRequest{Index: &IndexTask{Request: request}})
}

// SignIndex asks for the signatures on an index whose decision is in the log.
func (c SignerClient) SignIndex(ctx context.Context, request *attest.Envelope, decision attest.Digest) (SignReply, error) {
	return c.Conn.Sign(ctx, SignRequest{Index: &IndexTask{Request: request, Decision: decision}})
}

// SignerRevocations returns the OpenPGP revocations in a signer's files. It does not retry.
func (c *Conn) SignerRevocations(ctx context.Context) ([][]byte, error) {
	r, err := callOnce[DecideReply](ctx, c, subjectDecide, healthTimeout, DecideRequest{Revocations: true})
	return r.Revocations, err
}

// WithRevocations wraps s so that it also serves [Conn.SignerRevocations], by calling list.
func WithRevocations(s Signer, list func() [][]byte) Signer { return revocationSigner{s, list} }

type revocationSigner struct {
	Signer

	list func() [][]byte
}

// Decide implements [Signer].
func (r revocationSigner) Decide(ctx context.Context, q DecideRequest) DecideReply {
	if !q.Revocations || len(q.Cases) > 0 {
		return r.Signer.Decide(ctx, q)
	}
	return DecideReply{Revocations: r.list()}
}
