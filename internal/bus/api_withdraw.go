package bus

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// MaxHolders bounds the releases in a [Withdrawable].
const MaxHolders = 100

// Withdrawable contains the information that a client needs to withdraw a file or a
// release, or to lift a withdrawal.
type Withdrawable struct {
	// Holders are the decided releases that contain the file, in the log's order.
	Holders []Holder `json:"holders"`
	// Withdrawals are the signed withdrawals that cover the file or the release's files. If
	// the queried digest identifies a withdrawal, it is that withdrawal. Lifted withdrawals
	// are omitted.
	Withdrawals []*attest.Envelope `json:"withdrawals"`
	// Exemption is the period of the file's newest exemption, even if it has ended. It is
	// set only on request.
	Exemption *attest.Period `json:"exemption,omitzero"`
}

// Holder is a decided release that contains a file.
type Holder struct {
	Release      attest.Digest `json:"release"`
	Publisher    string        `json:"publisher"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
}

// WithdrawAPI is the interface that a coordinator serves on api.v1.withdraw. Clients use
// the methods of [Conn] with the same names.
type WithdrawAPI interface {
	ApprovedAPI
	LostAPI

	// Withdraw is called if none of q.Approval, q.Approved, q.Lost and q.About is set.
	// q.Withdrawal may be nil.
	Withdraw(ctx context.Context, q WithdrawRequest) WithdrawReply
	SubmitApproval(ctx context.Context, approval *attest.Envelope) *Error
	// Withdrawable leaves the field Exemption of its result nil.
	Withdrawable(ctx context.Context, about attest.Digest) (*Withdrawable, *Error)
	Exemption(ctx context.Context, file attest.Digest) (*attest.Period, *Error)
}

// Dispatch calls the method of api that matches q.
func (q WithdrawRequest) Dispatch(ctx context.Context, api WithdrawAPI) (r WithdrawReply) {
	switch {
	case q.Approved != nil && countTrue(q.Withdrawal != nil, q.Approval != nil, !q.About.IsZero()) > 0:
		r.Error = Errorf(KindInvalid, "an approval of a file or tag must be alone in its request")
	case q.Approved != nil:
		r.Error = q.Approved.dispatch(ctx, api)
	case !q.Lost.IsZero():
		r.Lost, r.Error = lostAbout(ctx, api, q.Lost, q.LostAfter)
	case q.Approval != nil:
		r.Error = api.SubmitApproval(ctx, q.Approval)
	case !q.About.IsZero():
		r.About, r.Error = api.Withdrawable(ctx, q.About)
		if r.Error == nil && q.Exemption {
			r.About.Exemption, r.Error = api.Exemption(ctx, q.About)
		}
	default:
		r = api.Withdraw(ctx, q)
	}
	return r
}

// Withdraw sends q on api.v1.withdraw. The sender of a withdrawal need not be its signer.
func (c *Conn) Withdraw(ctx context.Context, q WithdrawRequest) (WithdrawReply, error) {
	r, err := callRetrying[WithdrawReply](ctx, c, subjectWithdraw, requestTimeout, q)
	return r, replyError(err, r.Error)
}

// SubmitApproval delivers an approval that enough admins have signed: one that lifts
// withdrawals, or one that exempts files from the rules of indexes.
func (c *Conn) SubmitApproval(ctx context.Context, approval *attest.Envelope) error {
	_, err := c.Withdraw(ctx, WithdrawRequest{Approval: approval})
	return err
}

// Withdrawable returns the releases and withdrawals that concern about, the digest of a
// file, a release or a withdrawal. Older coordinators refuse with [KindInvalid].
func (c *Conn) Withdrawable(ctx context.Context, about attest.Digest) (*Withdrawable, error) {
	return c.callAbout(ctx, WithdrawRequest{About: about})
}

// Exemption returns the period of a file's newest exemption, even if it has ended, or nil
// if there is none. Older coordinators refuse with [KindInvalid].
func (c *Conn) Exemption(ctx context.Context, file attest.Digest) (*attest.Period, error) {
	about, err := c.callAbout(ctx, WithdrawRequest{About: file, Exemption: true})
	if err != nil {
		return nil, err
	}
	return about.Exemption, nil
}

func (c *Conn) callAbout(ctx context.Context, q WithdrawRequest) (*Withdrawable, error) {
	r, err := c.Withdraw(ctx, q)
	if err == nil && r.About == nil {
		err = Errorf(KindInternal, "the coordinator's answer does not mention %s", q.About)
	}
	return r.About, err
}
