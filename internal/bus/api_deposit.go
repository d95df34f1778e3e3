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
	// MaxScheduleInterval is the longest time that a rebuilder may announce in a
	// [Schedule].
	MaxScheduleInterval = 30 * 24 * time.Hour

	// maxReceiptsRequest bounds a request on api.v1.receipts, where a deposit travels as base64.
	maxReceiptsRequest = 2 * MaxVote
)

// Deposit is an encrypted copy of a final statement: a rebuilder's vote, or any other
// result that is not a fault of its machine or of a download. A rebuilder must make only
// one final statement about a release. So a process deposits the statement with the
// coordinators before it publishes it, and the first deposit wins. A process that has lost
// its local state then finds the earlier statement.
type Deposit struct {
	Release attest.Digest `json:"release"`
	// Sealed is the statement, encrypted so that only the rebuilder can read it. It has at
	// most [MaxDeposit] bytes. If it is empty, nothing is stored.
	Sealed []byte `json:"sealed,omitzero"`
}

// Deposited describes the data that the coordinators have stored from one rebuilder about
// one release.
type Deposited struct {
	// Answered is true if a final statement is stored. The other fields are then empty.
	Answered bool `json:"answered,omitzero"`
	// Sealed is the first deposit, if there is one.
	Sealed []byte `json:"sealed,omitzero"`
	// Faults lists the cause of each machine fault or failed download that the rebuilder
	// has reported.
	Faults []attest.Cause `json:"faults,omitzero"`
}

// Schedule announces that a rebuilder runs periodically, so that it is not considered
// offline between runs.
type Schedule struct {
	// Seconds is the time until its next run, from 1 to [MaxScheduleInterval].
	Seconds int64 `json:"seconds"`
}

// OnceAPI contains the operations for rebuilder processes that run once and exit, such as
// scheduled CI jobs. Processes that run permanently call Deposit too. A coordinator serves
// these operations on api.v1.receipts.<rebuilder>. Clients use the methods of [Conn] with
// the same names.
type OnceAPI interface {
	Deposit(ctx context.Context, rebuilder string, d Deposit) (Deposited, *Error)
	Schedule(ctx context.Context, rebuilder string, next time.Duration) *Error
}

// anyReceiptsRequest is the union of the requests on api.v1.receipts.<rebuilder>, and
// anyReceiptsReply is the union of the replies.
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
	return typedHandler(maxReceiptsRequest, func(ctx context.Context, rebuilder string, q anyReceiptsRequest) anyReceiptsReply {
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
	// The remaining cases are about q.Deposit.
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

// Deposit stores d.Sealed unless the rebuilder already has a deposit or a final statement
// about the release, and returns the resulting state. The error is of [KindNotFound] if the
// release is unknown, ended long ago, or does not invite the rebuilder.
func (c *Conn) Deposit(ctx context.Context, rebuilder string, d Deposit) (Deposited, error) {
	r, err := callRetrying[anyReceiptsReply](ctx, c, receiptsSubject(rebuilder), requestTimeout, anyReceiptsRequest{Deposit: &d})
	return required(r.Deposited, replyError(err, r.Error), KindInvalid, "the answer says nothing about the deposit")
}

// Schedule reports that a scheduled process of rebuilder is running now, and will run again
// after the duration next.
func (c *Conn) Schedule(ctx context.Context, rebuilder string, next time.Duration) error {
	q := anyReceiptsRequest{Schedule: &Schedule{Seconds: int64(next / time.Second)}}
	r, err := callRetrying[anyReceiptsReply](ctx, c, receiptsSubject(rebuilder), requestTimeout, q)
	return replyError(err, r.Error)
}
