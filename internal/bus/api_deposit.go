package bus

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
)

const (
	// MaxDeposit bounds an encrypted statement in bytes: the largest vote, with room for the
	// cipher's nonce and tag.
	MaxDeposit = MaxVote + 64
	// MaxScheduleInterval is the longest time between two runs of a scheduled agent.
	MaxScheduleInterval = 30 * 24 * time.Hour

	// maxReceiptsRequest bounds a request on api.v1.receipts, where a deposit travels as base64.
	maxReceiptsRequest = 2 * MaxVote
)

// Deposit is how an agent that may have lost its spool avoids a second final statement about a
// release. It deposits a statement before it publishes it, and the first deposit wins.
type Deposit struct {
	Release attest.Digest `json:"release"`
	// Sealed is the statement, encrypted so that only the rebuilder can read it; at most
	// [MaxDeposit] bytes. Without it nothing is stored.
	Sealed []byte `json:"sealed,omitzero"`
}

// Deposited is what the coordinators have from one rebuilder about one release.
type Deposited struct {
	// Answered says that they have stored a final statement. The other members are then empty.
	Answered bool `json:"answered,omitzero"`
	// Sealed is the first deposit, if there is one.
	Sealed []byte `json:"sealed,omitzero"`
	// Faults has the cause of each stored report of a fault of the machine.
	Faults []attest.Cause `json:"faults,omitzero"`
}

// Schedule says that a rebuilder runs from time to time, and is not away in between.
type Schedule struct {
	// Seconds is the time until its next run, from 1 to [MaxScheduleInterval].
	Seconds int64 `json:"seconds"`
}

// OnceAPI is what a coordinator answers to scheduled agents, on api.v1.receipts.<rebuilder>.
// The methods of [Conn] with the same names call it.
type OnceAPI interface {
	Deposit(ctx context.Context, rebuilder string, d Deposit) (Deposited, *Error)
	Schedule(ctx context.Context, rebuilder string, next time.Duration) *Error
}

// anyReceiptsRequest is any request on api.v1.receipts.<rebuilder>, and anyReceiptsReply any reply.
type (
	anyReceiptsRequest struct {
		Statements []attest.Digest `json:"statements,omitzero"`
		Deposit    *Deposit        `json:"deposit,omitzero"`
		Schedule   *Schedule       `json:"schedule,omitzero"`
	}
	anyReceiptsReply struct {
		ReceiptsReply `json:",inline"`

		Deposited *Deposited `json:"deposited,omitzero"`
	}
)

// receiptsHandler returns the handler of api.v1.receipts.<rebuilder>.
func receiptsHandler(api API) handler {
	return respond(maxReceiptsRequest, func(ctx context.Context, rebuilder string, q anyReceiptsRequest) anyReceiptsReply {
		return q.dispatch(ctx, api, rebuilder)
	}, func(r anyReceiptsReply) *Error { return r.Error })
}

func (q anyReceiptsRequest) dispatch(ctx context.Context, api API, rebuilder string) (r anyReceiptsReply) {
	switch {
	case countTrue(q.Statements != nil, q.Deposit != nil, q.Schedule != nil) > 1:
		r.Error = Errorf(KindInvalid, "request has more than one of statements, deposit and schedule")
	case q.Deposit == nil && q.Schedule == nil:
		r.ReceiptsReply = api.Receipts(ctx, rebuilder, ReceiptsRequest{Statements: q.Statements})
	case q.Schedule != nil:
		if most := int64(MaxScheduleInterval / time.Second); q.Schedule.Seconds < 1 || q.Schedule.Seconds > most {
			r.Error = Errorf(KindInvalid, "next run in %d seconds, 1 to %d allowed", q.Schedule.Seconds, most)
			break
		}
		r.Error = api.Schedule(ctx, rebuilder, time.Duration(q.Schedule.Seconds)*time.Second)
	case len(q.Deposit.Sealed) > MaxDeposit:
		r.Error = Errorf(KindInvalid, "deposit of %d bytes, at most %d allowed", len(q.Deposit.Sealed), MaxDeposit)
	default:
		var d Deposited
		d, r.Error = api.Deposit(ctx, rebuilder, *q.Deposit)
		if r.Error == nil {
			r.Deposited = &d
		}
	}
	return r
}

// Deposit stores a sealed statement unless the rebuilder has a deposit or a final statement
// about the release, and returns what is stored then. The error is of [KindNotFound] if the
// release is unknown, is long over, or does not invite the rebuilder. Older coordinators refuse
// with [KindInvalid].
func (c *Conn) Deposit(ctx context.Context, rebuilder string, d Deposit) (Deposited, error) {
	r, err := ask[anyReceiptsReply](ctx, c, receiptsSubject(rebuilder), requestTimeout, anyReceiptsRequest{Deposit: &d})
	return required(r.Deposited, replyError(err, r.Error), KindInvalid, "the answer says nothing about the deposit")
}

// Schedule reports that a scheduled agent runs now, and when it will run again. Older
// coordinators refuse with [KindInvalid].
func (c *Conn) Schedule(ctx context.Context, rebuilder string, next time.Duration) error {
	q := anyReceiptsRequest{Schedule: &Schedule{Seconds: int64(next / time.Second)}}
	r, err := ask[anyReceiptsReply](ctx, c, receiptsSubject(rebuilder), requestTimeout, q)
	return replyError(err, r.Error)
}
