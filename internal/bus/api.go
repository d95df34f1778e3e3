package bus

import (
	"context"
	"time"

	"github.com/nats-io/nats.go/micro"
)

const (
	// MaxRequest bounds a request to the API, in bytes.
	MaxRequest = 1 << 20

	// maxRequests bounds the requests that a coordinator handles at one time,
	// for each endpoint, and maxWaits the status requests, most of which wait.
	maxRequests = 16
	maxWaits    = 2048

	apiName    = "reprosign"
	apiVersion = "1.0.0"
)

// API is what a coordinator answers on the subjects api.v1.*. Several functions share a
// subject, because a new subject needs a new NATS configuration in every installation. This
// package tells them apart by the members of the request, and calls a method for each.
//
// The implementation verifies every envelope; publisher and rebuilder are the parties that the
// NATS server has admitted to the subject. An [*Error], returned or in the reply, goes to the
// other side as it is. Methods are called concurrently and must end with their context.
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

// Coordinator is all that a coordinator answers, for [Conn.ServeAPI] and [Conn.ServeLog].
// The program wraps this interface, so it does not serve a function that is missing here.
type Coordinator interface {
	API
	LogAPI
}

// ServeAPI answers requests until ctx ends; coordinators share them. Unless api is also a [HealthAPI]
// and a [ReportAPI], their requests are refused. A handler that panics answers with KindInternal.
func (c *Conn) ServeAPI(ctx context.Context, api API) error {
	serve := func(name, subject string, atOnce int, handle handler) endpoint {
		return endpoint{
			name: name, subject: subject, handle: handle, limit: MaxRequest, atOnce: atOnce, time: MaxAPITime - 10*time.Second, asker: RoleSigner,
		}
	}
	receipts := serve("receipts", receiptsSubject("*"), maxRequests, receiptsHandler(api))
	receipts.limit = maxReceiptsRequest
	endpoints := []endpoint{
		serve("submit", submitSubject("*"), maxRequests,
			respond(MaxRequest, func(ctx context.Context, publisher string, q SubmitRequest) SubmitReply {
				return q.Dispatch(ctx, api, publisher)
			},
				func(r SubmitReply) *Error { return r.Error })),
		serve("status", subjectStatus, maxWaits,
			respond(MaxRequest, func(ctx context.Context, _ string, q StatusRequest) StatusReply { return q.Dispatch(ctx, api) },
				func(r StatusReply) *Error { return r.Error })),
		serve("policy", subjectPolicy, maxRequests,
			respond(MaxRequest, func(ctx context.Context, _ string, q PolicyRequest) PolicyReply { return q.dispatch(ctx, api) },
				func(r PolicyReply) *Error { return r.Error })),
		receipts,
		serve("monitor", monitorSubject("*"), 1, // one at a time leaves the database to others
			respond(maxMonitorReport, func(ctx context.Context, monitor string, r Report) ReportReply {
				return ReportReply{Error: r.dispatch(ctx, api, Identity{RoleMonitor, monitor})}
			},
				func(r ReportReply) *Error { return r.Error })),
		serve("withdraw", subjectWithdraw, maxRequests,
			respond(MaxRequest, func(ctx context.Context, _ string, q WithdrawRequest) WithdrawReply { return q.Dispatch(ctx, api) },
				func(r WithdrawReply) *Error { return r.Error })),
		serve("complain", complainSubject("*"), maxRequests,
			respond(MaxRequest, api.Complain, func(r ComplainReply) *Error { return r.Error })),
		serve("explain", explainSubject("*"), maxRequests,
			respond(MaxRequest, func(ctx context.Context, rebuilder string, q ExplainRequest) ExplainReply {
				return q.Dispatch(ctx, api, rebuilder)
			},
				func(r ExplainReply) *Error { return r.Error })),
	}
	return c.serveMicro(ctx, micro.Config{
		Name: apiName, Version: apiVersion, Description: "release requests, their status, and receipts",
	}, endpoints)
}

// countTrue counts the members that a request has.
func countTrue(given ...bool) (n int) {
	for _, g := range given {
		if g {
			n++
		}
	}
	return n
}
