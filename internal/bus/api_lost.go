package bus

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// LostAPI is what an [API] implements to log what a restore has lost. The methods of [Conn] with the
// same names call it. Older coordinators refuse both calls with [KindInvalid].
type LostAPI interface {
	// ReportLost gets well-formed items from a signer.
	ReportLost(ctx context.Context, signer string, lost attest.Lost) *Error
	LostAbout(ctx context.Context, about attest.Digest) (attest.Lost, *Error)
}

const noLostAPI = "this coordinator does not log what a restore has lost"

func reportLost(ctx context.Context, api API, signer string, lost attest.Lost) *Error {
	logging, ok := api.(LostAPI)
	if !ok {
		return Errorf(KindInvalid, noLostAPI)
	}
	if err := lost.Check(); err != nil {
		return Errorf(KindInvalid, "%v", err)
	}
	return logging.ReportLost(ctx, signer, lost)
}

func lostAbout(ctx context.Context, api WithdrawAPI, about attest.Digest) (*attest.Lost, *Error) {
	logging, ok := api.(LostAPI)
	if !ok {
		return nil, Errorf(KindInvalid, noLostAPI)
	}
	lost, err := logging.LostAbout(ctx, about)
	return &lost, err
}

// ReportLost asks a coordinator to log names and withdrawals that a restore has lost. Only signers may.
func (c *Conn) ReportLost(ctx context.Context, lost attest.Lost) error {
	r, err := ask[PolicyReply](ctx, c, subjectPolicy, requestTimeout, PolicyRequest{Lost: &lost})
	return replyError(err, r.Error)
}

// LostAbout returns logged items that are not lifted, and have this ID or are about the file with
// this SHA-256. It returns as many as fit into a message.
func (c *Conn) LostAbout(ctx context.Context, about attest.Digest) (attest.Lost, error) {
	r, err := c.Withdraw(ctx, WithdrawRequest{Lost: about})
	if err != nil || r.Lost == nil {
		return attest.Lost{}, err
	}
	return *r.Lost, nil
}
