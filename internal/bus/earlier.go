package bus

import (
	"context"
	"io"

	"github.com/reprosign/reprosign/attest"
)

// This file keeps callers and servers working that have no method for each function yet.

// BringFile sends a file that the coordinators want, piece by piece.
func BringFile(ctx context.Context, to Explainer, rebuilder string, f BuildFile, from io.Reader) error {
	return ExplainClient{to, rebuilder}.UploadBuildFile(ctx, f, from)
}

// WantedFiles is that of [ExplainClient].
func (c *Conn) WantedFiles(ctx context.Context, rebuilder string, d []attest.Digest) ([]BuildFile, error) {
	return ExplainClient{c, rebuilder}.WantedFiles(ctx, d)
}

// UploadBuildFile is that of [ExplainClient].
func (c *Conn) UploadBuildFile(ctx context.Context, rebuilder string, f BuildFile, r io.Reader) error {
	return ExplainClient{c, rebuilder}.UploadBuildFile(ctx, f, r)
}

// ClaimComparison is that of [ExplainClient].
func (c *Conn) ClaimComparison(ctx context.Context, rebuilder string) (*Comparison, error) {
	return ExplainClient{c, rebuilder}.ClaimComparison(ctx)
}

// FinishComparison is that of [ExplainClient].
func (c *Conn) FinishComparison(ctx context.Context, rebuilder string, r ComparisonResult) error {
	return ExplainClient{c, rebuilder}.FinishComparison(ctx, r)
}

// Heartbeat is that of [ExplainClient].
func (c *Conn) Heartbeat(ctx context.Context, rebuilder string, w Working) error {
	return ExplainClient{c, rebuilder}.Heartbeat(ctx, w)
}

type (
	wholeAPI interface {
		Submit(ctx context.Context, publisher string, q SubmitRequest) SubmitReply
		Status(ctx context.Context, q StatusRequest) StatusReply
		Policies(ctx context.Context, q PolicyRequest) PolicyReply
		Receipts(ctx context.Context, rebuilder string, q ReceiptsRequest) ReceiptsReply
		Withdraw(ctx context.Context, q WithdrawRequest) WithdrawReply
		Complain(ctx context.Context, rebuilder string, q ComplainRequest) ComplainReply
	}
	wholeExplain interface {
		Explain(ctx context.Context, rebuilder string, q ExplainRequest) ExplainReply
	}
	wholeLog interface {
		ReadLog(ctx context.Context, q LogRequest) LogReply
	}
	wholeSigner interface {
		Decide(ctx context.Context, q DecideRequest) DecideReply
		Sign(ctx context.Context, q SignRequest) SignReply
	}
	adapted struct {
		wholeAPI
		wholeExplain
		wholeLog
	}
	adaptedSigner struct{ wholeSigner }
)

// API has a method for each subject.
type API = wholeAPI

func unwrap(given any) any {
	if c, ok := given.(interface{ API() Coordinator }); ok {
		return c.API()
	}
	return given
}

func adaptAPI(given any) namedAPI {
	if api, ok := unwrap(given).(namedAPI); ok {
		return api
	}
	return adapted{wholeAPI: given.(wholeAPI)}
}

func adaptExplain(given any) (ExplainAPI, bool) {
	if api, ok := unwrap(given).(ExplainAPI); ok {
		return api, true
	}
	whole, ok := given.(wholeExplain)
	return adapted{wholeExplain: whole}, ok
}

func adaptLog(given any) LogAPI {
	if api, ok := unwrap(given).(LogAPI); ok {
		return api
	}
	return adapted{wholeLog: given.(wholeLog)}
}

func adaptSigner(given any) Signer {
	if s, ok := given.(Signer); ok {
		return s
	}
	return adaptedSigner{given.(wholeSigner)}
}

func (a adaptedSigner) CheckIndex(ctx context.Context, e *attest.Envelope) SignReply {
	return a.Sign(ctx, SignRequest{Index: &IndexTask{Request: e, Check: true}})
}

func (a adaptedSigner) DecideIndex(ctx context.Context, e *attest.Envelope) SignReply {
	return a.Sign(ctx, SignRequest{Index: &IndexTask{Request: e}})
}

func (a adaptedSigner) SignIndex(ctx context.Context, e *attest.Envelope, d attest.Digest) SignReply {
	return a.Sign(ctx, SignRequest{Index: &IndexTask{Request: e, Decision: d}})
}

func (a adapted) SubmitPolicy(ctx context.Context, p string, e *attest.Envelope) (attest.Digest, *Error) {
	r := a.Submit(ctx, p, SubmitRequest{Policy: e})
	return r.Policy, r.Error
}

func (a adapted) SubmitIndex(ctx context.Context, p string, q IndexSubmission) (*IndexSubmitted, *Error) {
	r := a.Submit(ctx, p, SubmitRequest{Index: &q})
	return r.Index, r.Error
}

func (a adapted) CheckIndex(ctx context.Context, p string, q IndexSubmission) (*IndexSubmitted, *Error) {
	r := a.Submit(ctx, p, SubmitRequest{Index: &q})
	return r.Index, r.Error
}

func (a adapted) UploadPiece(ctx context.Context, p string, q Piece) *Error {
	r := a.Submit(ctx, p, SubmitRequest{Piece: &q})
	return r.Error
}

func (a adapted) ListReleases(ctx context.Context, q ListRequest) ([]*ReleaseStatus, *Error) {
	r := a.Status(ctx, StatusRequest{List: &q})
	return r.List, r.Error
}

func (a adapted) IndexStatus(ctx context.Context, d attest.Digest, w int) (*IndexStatus, *Error) {
	r := a.Status(ctx, StatusRequest{Index: d, WaitSeconds: w})
	return r.Index, r.Error
}

func (a adapted) IndexEvidence(ctx context.Context, d attest.Digest) ([]byte, *Error) {
	r := a.Status(ctx, StatusRequest{Index: d, Evidence: true})
	return r.Evidence, r.Error
}

func (a adapted) SubmitApproval(ctx context.Context, e *attest.Envelope) *Error {
	r := a.Withdraw(ctx, WithdrawRequest{Approval: e})
	return r.Error
}

func (a adapted) Withdrawable(ctx context.Context, d attest.Digest) (*Withdrawable, *Error) {
	r := a.Withdraw(ctx, WithdrawRequest{About: d})
	return r.About, r.Error
}

func (a adapted) Exemption(ctx context.Context, d attest.Digest) (*attest.Period, *Error) {
	r := a.Withdraw(ctx, WithdrawRequest{About: d, Exemption: true})
	return r.About.Exemption, r.Error
}

func (a adapted) WantedFiles(ctx context.Context, p string, d []attest.Digest) ([]BuildFile, *Error) {
	r := a.Explain(ctx, p, ExplainRequest{Releases: d})
	return r.Wanted, r.Error
}

func (a adapted) UploadBuildPiece(ctx context.Context, p string, q BuildPiece) *Error {
	r := a.Explain(ctx, p, ExplainRequest{Piece: &q})
	return r.Error
}

func (a adapted) ClaimComparison(ctx context.Context, p string) (*Comparison, *Error) {
	r := a.Explain(ctx, p, ExplainRequest{Compare: true})
	return r.Comparison, r.Error
}

func (a adapted) FinishComparison(ctx context.Context, p string, q ComparisonResult) *Error {
	r := a.Explain(ctx, p, ExplainRequest{Result: &q})
	return r.Error
}

func (a adapted) Heartbeat(ctx context.Context, p string, q Working) *Error {
	r := a.Explain(ctx, p, ExplainRequest{Working: &q})
	return r.Error
}

func (a adapted) DownloadPiece(ctx context.Context, q PieceOf) ([]byte, *Error) {
	r := a.ReadLog(ctx, LogRequest{Piece: &q})
	return r.Piece, r.Error
}
