package bus

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/service/health"
)

// healthTimeout bounds a question about health. It is never repeated: nothing depends on it.
const healthTimeout = 5 * time.Second

// HealthRequest asks a coordinator what is wrong with the installation or ends soon.
type HealthRequest struct {
	// Checkpoint is the newest one that the asker has seen, if any. The coordinator learns from
	// it whether its database is an old copy.
	Checkpoint []byte `json:"checkpoint,omitzero"`
}

// Health is what a coordinator or a signer says of itself. Nothing in it is signed but the
// checkpoint.
type Health struct {
	Findings []health.Finding `json:"findings"`
	// Checkpoint is the newest one that the signer has verified.
	Checkpoint []byte `json:"checkpoint,omitzero"`
}

// HealthAPI is what a [StatusAPI] implements to answer [Conn.Health].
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

// Health asks a coordinator once. Older ones refuse with [KindInvalid].
func (c *Conn) Health(ctx context.Context, q HealthRequest) (Health, error) {
	if c.id.Role == RoleSigner { // which may not ask for the status of anything
		r, err := askOnce[PolicyReply](ctx, c, subjectPolicy, healthTimeout, PolicyRequest{Health: &q})
		return healthOf(r.Health, replyError(err, r.Error))
	}
	r, err := askOnce[StatusReply](ctx, c, subjectStatus, healthTimeout, StatusRequest{Health: &q})
	return healthOf(r.Health, replyError(err, r.Error))
}

// SignerHealth asks a signer once. Older ones refuse with [KindInvalid].
func (c *Conn) SignerHealth(ctx context.Context) (Health, error) {
	r, err := askOnce[DecideReply](ctx, c, subjectDecide, healthTimeout, DecideRequest{Health: true})
	return healthOf(r.Health, err)
}

func healthOf(h *Health, err error) (Health, error) {
	return required(h, err, KindInvalid, "the answer says nothing about health")
}

// WithHealth returns a signer that also answers [Conn.SignerHealth], with what report returns.
func WithHealth(s Signer, report func(context.Context) Health) Signer { return healthSigner{s, report} }

type healthSigner struct {
	Signer

	report func(context.Context) Health
}

// Decide implements [Signer].
func (r healthSigner) Decide(ctx context.Context, q DecideRequest) DecideReply {
	if !q.Health || len(q.Cases) > 0 {
		return r.Signer.Decide(ctx, q)
	}
	h := r.report(ctx)
	return DecideReply{Health: &h}
}
