package bus

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// MaxHolders bounds the releases in a [Withdrawable].
const MaxHolders = 100

// Withdrawable contains the information that a client needs to withdraw a file or a
// release, or to lift (cancel) a withdrawal. A withdrawal is a signed statement that stops
// a release or a file. The queried digest identifies a file, a release or a withdrawal.
type Withdrawable struct {
	// Holders lists up to [MaxHolders] releases that contain the file and whose decision is
	// in the log, in the order in which the decisions were stored.
	Holders []Holder `json:"holders"`
	// Withdrawals lists the withdrawals in force that cover the file or the release's
	// files, or that have the queried digest. If the digest is that of an approval that
	// lifts withdrawals, it lists those lifted withdrawals instead.
	Withdrawals []*attest.Envelope `json:"withdrawals"`
	// Exemption is the period of the file's most recently signed exemption, even if it has
	// ended. An exemption permits an index to list a file without a decision. The field is
	// set only by [Conn.Exemption].
	Exemption *attest.Period `json:"exemption,omitzero"`
}

// Holder is a release that contains a file, and that the signer has decided to sign.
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

	// Withdraw verifies and stores q.Withdrawal, which may be nil. It is called if none of
	// q.Approval, q.Approved, q.Lost and q.About is set.
	Withdraw(ctx context.Context, q WithdrawRequest) WithdrawReply
	SubmitApproval(ctx context.Context, approval *attest.Envelope) *Error
	// Withdrawable leaves the field Exemption of its result nil.
	Withdrawable(ctx context.Context, about attest.Digest) (*Withdrawable, *Error)
	Exemption(ctx context.Context, file attest.Digest) (*attest.Period, *Error)
}

// Dispatch calls the method of api that matches q. Several operations share the NATS
// subject of withdrawals:
//
//   - q.Approval is an approval by the admins; see [Conn.SubmitApproval].
//   - q.Approved is a request to sign an approved file or tag.
//   - q.Lost asks what a restore from backup has lost about a digest.
//   - q.About asks for the [Withdrawable] of a digest.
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

// Withdraw sends q on api.v1.withdraw. q is a withdrawal, or one of the other requests
// that [WithdrawRequest.Dispatch] lists. The sender of a withdrawal need not be its
// signer.
func (c *Conn) Withdraw(ctx context.Context, q WithdrawRequest) (WithdrawReply, error) {
	r, err := callRetrying[WithdrawReply](ctx, c, subjectWithdraw, requestTimeout, q)
	return r, replyError(err, r.Error)
}

// SubmitApproval delivers an approval that enough admins have signed. It lifts withdrawals,
// exempts files or package names from the rules of indexes, or permits an index to go back
// to an older version.
func (c *Conn) SubmitApproval(ctx context.Context, approval *attest.Envelope) error {
	_, err := c.Withdraw(ctx, WithdrawRequest{Approval: approval})
	return err
}

// Withdrawable returns the releases and withdrawals that concern the digest about, which
// identifies a file, a release or a withdrawal.
func (c *Conn) Withdrawable(ctx context.Context, about attest.Digest) (*Withdrawable, error) {
	return c.callAbout(ctx, WithdrawRequest{About: about})
}

// Exemption returns the period of a file's newest exemption, even if it has ended, or nil
// if there is none.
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
