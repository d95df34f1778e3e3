package bus

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// Limits of reading the log.
const (
	// MaxLogEntries limits the entries in one reply.
	MaxLogEntries = 1000
	// MaxLogBytes limits the stored size of the leaves and envelopes in one reply. The
	// first entry is returned even if it is larger.
	MaxLogBytes = 512 << 10
	// MaxLogWait is how long a request for entries may wait at the coordinator, in seconds.
	MaxLogWait = 20
	// MaxVotesOf limits the decisions in one request for votes.
	MaxVotesOf = 50

	// maxLogReads limits the concurrent requests from signers at a coordinator.
	// maxLogGuests is the same limit for rebuilders. Nearly all of these requests are long
	// polls.
	maxLogReads  = 64
	maxLogGuests = 512
	// maxLogRequest limits the size of a request, in bytes.
	maxLogRequest = 1 << 10
)

// LogRequest requests the entries of the log, starting at the index From.
type LogRequest struct {
	From int64 `json:"from"`
	// WaitSeconds is how long the coordinator may wait for a published entry at From. The
	// maximum is [MaxLogWait].
	WaitSeconds int `json:"waitSeconds,omitzero"`
	// Newest requests only the newest published entry, together with [LogReply].Edge, which
	// lets the client verify all later entries. From and WaitSeconds must then be zero.
	Newest bool `json:"newest,omitzero"`
	// Piece requests a piece (a chunk that fits into a message) of a stored file instead of
	// entries. Leave the other fields zero.
	Piece *PieceOf `json:"piece,omitzero"`
	// VotesOf requests the votes of the decisions at these log indexes instead of entries.
	// Leave the other fields zero.
	VotesOf []int64 `json:"votesOf,omitempty"`
}

// DecidedVotes holds the payloads of a decision about a release, and of the votes and
// failure reports that it names. It is empty if the requested entry is not a published
// decision about a release.
type DecidedVotes struct {
	Decision []byte   `json:"decision,omitempty"`
	Votes    [][]byte `json:"votes,omitempty"`
}

// LogReply is the reply to a [LogRequest]. In the reply to a request for entries,
// Checkpoint is the newest published checkpoint (signed tree head), and is empty if there
// is none yet. Entries start at the requested index. The checkpoint covers all of them, and
// may cover further entries that the reply does not contain.
type LogReply struct {
	Checkpoint []byte           `json:"checkpoint"`
	Entries    []translog.Entry `json:"entries"`
	// Edge is the right edge of the Merkle tree over the entries before the newest entry
	// (see [translog.ResumeRange]). It is set in reply to Newest.
	Edge  []attest.Digest `json:"edge,omitempty"`
	Error *Error          `json:"error,omitzero"`
	Piece []byte          `json:"piece,omitempty"` // the reply to Piece
	Votes []DecidedVotes  `json:"votes,omitempty"` // the reply to VotesOf
}

// LogAPI is the interface that a coordinator serves on log.v1.read. Clients use the methods
// of [Conn] with the same names. Its methods are called concurrently and must return when
// their context ends.
type LogAPI interface {
	// ReadLog is called only if q.Piece is nil.
	ReadLog(ctx context.Context, q LogRequest) LogReply
	DownloadPiece(ctx context.Context, p PieceOf) ([]byte, *Error)
}

// ServeLog serves api to the signers and rebuilders, which read the log, until ctx ends.
// NATS distributes the requests among the coordinators.
func (c *Conn) ServeLog(ctx context.Context, api LogAPI) error {
	return c.serveQueue(ctx, logQueue, []endpoint{{
		name: "log", subject: subjectLog, limit: maxLogRequest, atOnce: maxLogReads, guests: maxLogGuests, timeout: MaxAPITime - 10*time.Second,
		callerRole: RoleSigner,
		handle: typedHandler(maxLogRequest, func(ctx context.Context, _ string, q LogRequest) LogReply { return q.Dispatch(ctx, api) },
			func(r LogReply) *Error { return r.Error }),
	}})
}

// Dispatch validates q and calls the matching method of api.
func (q LogRequest) Dispatch(ctx context.Context, api LogAPI) (r LogReply) {
	r.Error = q.check()
	switch {
	case r.Error != nil:
	case q.Piece != nil:
		r.Piece, r.Error = api.DownloadPiece(ctx, *q.Piece)
	default:
		r = api.ReadLog(ctx, q)
	}
	return r
}

func (q LogRequest) check() *Error {
	if q.From < 0 || q.From > translog.MaxTreeSize {
		return Errorf(KindInvalid, "log entries from %d on, 0 to %d allowed", q.From, int64(translog.MaxTreeSize))
	}
	if q.WaitSeconds < 0 || q.WaitSeconds > MaxLogWait {
		return Errorf(KindInvalid, "request for log entries waits %d seconds, at most %d allowed", q.WaitSeconds, MaxLogWait)
	}
	if q.Piece != nil && (*q.Piece).length() == 0 {
		return Errorf(KindInvalid, "a file of %d bytes has no piece %d", q.Piece.File.Size, q.Piece.Number)
	}
	if (q.Newest || q.Piece != nil) && (q.From != 0 || q.WaitSeconds != 0) {
		return Errorf(KindInvalid, "a request for the newest log entry, or for a piece of a file, must not have from or waitSeconds")
	}
	if len(q.VotesOf) > MaxVotesOf {
		return Errorf(KindInvalid, "request for the votes of %d decisions, at most %d allowed", len(q.VotesOf), MaxVotesOf)
	}
	return nil
}

// VotesOf returns the votes of the decisions at 1 to [MaxVotesOf] log entries, unverified.
// The result is in the order of entries, and is truncated if the reply would be too large.
func (c *Conn) VotesOf(ctx context.Context, entries []int64) ([]DecidedVotes, error) {
	r, err := c.ReadLog(ctx, LogRequest{VotesOf: entries})
	return r.Votes, err
}

// ReadLog sends q and returns the reply, without verifying it. If q requests entries, a
// reply without any means that no entry appeared at q.From within q.WaitSeconds.
func (c *Conn) ReadLog(ctx context.Context, q LogRequest) (LogReply, error) {
	r, err := callRetrying[LogReply](ctx, c, subjectLog, requestTimeout+time.Duration(q.WaitSeconds)*time.Second, q)
	return r, replyError(err, r.Error)
}

// DownloadPiece returns a piece of a file that the coordinators store. The error is of
// [KindNotFound] if they do not have it. DownloadPiece checks only the piece's length;
// [Conn.OpenFile] compares the whole file with its digest.
func (c *Conn) DownloadPiece(ctx context.Context, p PieceOf) ([]byte, error) {
	r, err := c.ReadLog(ctx, LogRequest{Piece: &p})
	if err != nil {
		return nil, err
	}
	if problem := (&Piece{PieceOf: p, Data: r.Piece}).Check(); problem != nil {
		return nil, problem
	}
	return r.Piece, nil
}

// Piece is an alias of [Conn.DownloadPiece], for the signer's public interface, which uses
// this name.
func (c *Conn) Piece(ctx context.Context, p PieceOf) ([]byte, error) { return c.DownloadPiece(ctx, p) }
