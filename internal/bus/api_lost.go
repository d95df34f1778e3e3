package bus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// LostAPI is the part of an [API] that deals with a coordinator's database that was
// restored from an old backup. Signers may know signed file names and withdrawals that the
// restore has lost. They report these items, and the coordinator logs them again.
//
// Clients use the methods of [Conn] with the same names.
type LostAPI interface {
	// ReportLost is called only for a signer, and with items that have passed
	// [attest.Lost.Check].
	ReportLost(ctx context.Context, signer string, lost attest.Lost) *Error
	// LostAbout returns one page of the result of [Conn.LostAbout]: the first items whose
	// IDs are greater than after.
	LostAbout(ctx context.Context, about, after attest.Digest) (attest.Lost, *Error)
}

// maxLostAbout bounds the items that [Conn.LostAbout] collects.
const maxLostAbout = 1 << 16

func reportLost(ctx context.Context, api LostAPI, signer string, lost attest.Lost) *Error {
	if err := lost.Check(); err != nil {
		return Errorf(KindInvalid, "%v", err)
	}
	return api.ReportLost(ctx, signer, lost)
}

func lostAbout(ctx context.Context, api LostAPI, about, after attest.Digest) (*attest.Lost, *Error) {
	lost, err := api.LostAbout(ctx, about, after)
	return &lost, err
}

// ReportLost asks a coordinator to log names and withdrawals that a restore has lost. Only
// signers may call it.
func (c *Conn) ReportLost(ctx context.Context, lost attest.Lost) error {
	r, err := callRetrying[PolicyReply](ctx, c, subjectPolicy, requestTimeout, PolicyRequest{Lost: &lost})
	return replyError(err, r.Error)
}

// LostAbout returns the logged lost items that concern the digest about and that the admins
// have not lifted (canceled). The digest may be, for example, an item's ID, the digest of a
// lost withdrawal or of the request that it stops, or the SHA-256 of a file.
func (c *Conn) LostAbout(ctx context.Context, about attest.Digest) (attest.Lost, error) {
	compare := func(a, b attest.Digest) int { return bytes.Compare(a[:], b[:]) }
	var all attest.Lost
	// The query shares the subject, and so the message type, of withdrawals.
	q := WithdrawRequest{Lost: about}
	for all.Len() <= maxLostAbout {
		r, err := c.Withdraw(ctx, q)
		if err != nil {
			return attest.Lost{}, err
		}
		if r.Lost == nil || r.Lost.Len() == 0 {
			return all, nil
		}
		if err := r.Lost.Check(); err != nil {
			return attest.Lost{}, err
		}
		last := slices.MaxFunc(r.Lost.IDs(), compare)
		if compare(last, q.LostAfter) <= 0 {
			return attest.Lost{}, errors.New("the coordinator repeats a page of lost items")
		}
		q.LostAfter = last
		all.Names = append(all.Names, r.Lost.Names...)
		all.Withdrawals = append(all.Withdrawals, r.Lost.Withdrawals...)
	}
	return attest.Lost{}, fmt.Errorf("the coordinator has more than %d lost items about %v", maxLostAbout, about)
}
