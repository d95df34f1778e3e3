package bus

import (
	"context"
	"time"

	"github.com/nats-io/nats.go/micro"
)

const (
	// MaxRequest bounds a request to the API, in bytes.
	MaxRequest = 1 << 20

	// maxRequests is the usual limit on concurrent requests at one endpoint of a
	// coordinator. maxWaits is the limit for status requests, most of which are long polls.
	maxRequests = 16
	maxWaits    = 2048

	apiName    = "reprosign"
	apiVersion = "1.0.0"
)

// API is the interface that a coordinator serves on the subjects api.v1.*. Several
// operations share a subject, because a new subject needs a new NATS configuration in every
// installation. This package selects the method by the fields that are set in the request.
//
// The implementation must verify every envelope. The parameters publisher and rebuilder
// name the party that the NATS server has admitted to the subject. An [*Error], whether
// returned or in the reply, is sent to the client unchanged. Methods are called
// concurrently and must return when their context ends.
type API interface {
	SubmitAPI
	StatusAPI
	WithdrawAPI
	ExplainAPI
	OnceAPI
	RevocationAPI

	Policies(ctx context.Context, q PolicyRequest) PolicyReply
	Receipts(ctx context.Context, rebuilder string, q ReceiptsRequest) ReceiptsReply
	Complain(ctx context.Context, rebuilder string, q ComplainRequest) ComplainReply
}

// Coordinator combines the interfaces that a coordinator serves with [Conn.ServeAPI] and
// [Conn.ServeLog].
type Coordinator interface {
	API
	LogAPI
}

// ServeAPI serves api until ctx ends. NATS distributes the requests among the coordinators.
// Health requests and reports are refused unless api also implements [HealthAPI] and
// [ReportAPI]. If a handler panics, the client gets an error of [KindInternal].
func (c *Conn) ServeAPI(ctx context.Context, api API) error {
	// A handler's timeout leaves time to reply before the NATS server's permission to reply
	// expires. Of the parties that share the coordinators' NATS account, only signers call
	// the API.
	newEndpoint := func(name, subject string, atOnce int, handle handler) endpoint {
		return endpoint{
			name: name, subject: subject, handle: handle, limit: MaxRequest, atOnce: atOnce, timeout: MaxAPITime - 10*time.Second, callerRole: RoleSigner,
		}
	}
	receipts := newEndpoint("receipts", receiptsSubject("*"), maxRequests, receiptsHandler(api))
	receipts.limit = maxReceiptsRequest
	endpoints := []endpoint{
		newEndpoint("submit", submitSubject("*"), maxRequests,
			typedHandler(MaxRequest, func(ctx context.Context, publisher string, q SubmitRequest) SubmitReply {
				return q.Dispatch(ctx, api, publisher)
			},
				func(r SubmitReply) *Error { return r.Error })),
		newEndpoint("status", subjectStatus, maxWaits,
			typedHandler(MaxRequest, func(ctx context.Context, _ string, q StatusRequest) StatusReply { return q.Dispatch(ctx, api) },
				func(r StatusReply) *Error { return r.Error })),
		newEndpoint("policy", subjectPolicy, maxRequests,
			typedHandler(MaxRequest, func(ctx context.Context, _ string, q PolicyRequest) PolicyReply { return q.dispatch(ctx, api) },
				func(r PolicyReply) *Error { return r.Error })),
		receipts,
		newEndpoint("monitor", monitorSubject("*"), 1, // one at a time leaves the database to others
			typedHandler(maxMonitorReport, func(ctx context.Context, monitor string, r Report) ReportReply {
				return ReportReply{Error: r.dispatch(ctx, api, Identity{RoleMonitor, monitor})}
			},
				func(r ReportReply) *Error { return r.Error })),
		newEndpoint("withdraw", subjectWithdraw, maxRequests,
			typedHandler(MaxRequest, func(ctx context.Context, _ string, q WithdrawRequest) WithdrawReply { return q.Dispatch(ctx, api) },
				func(r WithdrawReply) *Error { return r.Error })),
		newEndpoint("complain", complainSubject("*"), maxRequests,
			typedHandler(MaxRequest, api.Complain, func(r ComplainReply) *Error { return r.Error })),
		newEndpoint("explain", explainSubject("*"), maxRequests,
			typedHandler(MaxRequest, func(ctx context.Context, rebuilder string, q ExplainRequest) ExplainReply {
				return q.Dispatch(ctx, api, rebuilder)
			},
				func(r ExplainReply) *Error { return r.Error })),
	}
	return c.serveMicro(ctx, micro.Config{
		Name: apiName, Version: apiVersion, Description: "release requests, their status, and receipts",
	}, endpoints)
}

// countTrue returns how many of its arguments are true. Callers use it to count the fields
// that are set in a request.
func countTrue(given ...bool) (n int) {
	for _, g := range given {
		if g {
			n++
		}
	}
	return n
}
