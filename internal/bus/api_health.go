package bus

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/service/health"
)

// healthTimeout is the timeout of a health request. Such a request is not retried, because
// nothing depends on it.
const healthTimeout = 5 * time.Second

// HealthRequest requests a coordinator's findings: the results of its checks, such as the
// installation's problems and anything that expires soon.
type HealthRequest struct {
	// Checkpoint is the newest checkpoint that the client has seen, if any. The coordinator
	// uses it to detect that its database is an old copy.
	Checkpoint []byte `json:"checkpoint,omitzero"`
}

// Health is the health report of a coordinator or a signer. Only the checkpoint in it is
// signed.
type Health struct {
	Findings []health.Finding `json:"findings"`
	// Checkpoint is the newest checkpoint (signed tree head) of the log that the sender has
	// verified, if it reports one.
	Checkpoint []byte `json:"checkpoint,omitzero"`
}

// HealthAPI is an optional interface of a [StatusAPI]. It serves [Conn.Health].
type HealthAPI interface {
	Health(ctx context.Context, q HealthRequest) Health
}

func (q HealthRequest) dispatch(ctx context.Context, api StatusAPI) (*Health, *Error) {
	healthAPI, ok := api.(HealthAPI)
	switch {
	case !ok:
		return nil, Errorf(KindInvalid, "this coordinator does not report its health")
	case len(q.Checkpoint) > translog.MaxCheckpoint:
		return nil, Errorf(KindInvalid, "checkpoint of %d bytes, at most %d allowed", len(q.Checkpoint), translog.MaxCheckpoint)
	}
	h := healthAPI.Health(ctx, q)
	return &h, nil
}

// Health returns the health report of a coordinator. It does not retry.
func (c *Conn) Health(ctx context.Context, q HealthRequest) (Health, error) {
	if c.id.Role == RoleSigner { // a signer may not publish on subjectStatus
		r, err := callOnce[PolicyReply](ctx, c, subjectPolicy, healthTimeout, PolicyRequest{Health: &q})
		return healthOf(r.Health, replyError(err, r.Error))
	}
	r, err := callOnce[StatusReply](ctx, c, subjectStatus, healthTimeout, StatusRequest{Health: &q})
	return healthOf(r.Health, replyError(err, r.Error))
}

// SignerHealth returns the health report of a signer. It does not retry.
func (c *Conn) SignerHealth(ctx context.Context) (Health, error) {
	// Health requests share the subject of decisions; see [WithHealth].
	r, err := callOnce[DecideReply](ctx, c, subjectDecide, healthTimeout, DecideRequest{Health: true})
	return healthOf(r.Health, err)
}

func healthOf(h *Health, err error) (Health, error) {
	return required(h, err, KindInvalid, "the answer says nothing about health")
}

// WithHealth wraps s so that it also serves [Conn.SignerHealth], by calling report.
func WithHealth(s Signer, report func(context.Context) Health) Signer { return healthSigner{s, report} }

type healthSigner struct {
	Signer

	report func(context.Context) Health
}

// Decide implements [Signer]. A health request arrives as a [DecideRequest] with Health set
// and no cases. Decide passes any other request on to the wrapped signer.
func (r healthSigner) Decide(ctx context.Context, q DecideRequest) DecideReply {
	if !q.Health || len(q.Cases) > 0 {
		return r.Signer.Decide(ctx, q)
	}
	h := r.report(ctx)
	return DecideReply{Health: &h}
}
