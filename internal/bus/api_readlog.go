package bus

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// Limits of reading the log.
const (
	// MaxLogEntries bounds the entries of one answer.
	MaxLogEntries = 1000
	// MaxLogBytes bounds the leaves and envelopes of one answer, as they are
	// stored. An answer holds at least one entry, however large.
	MaxLogBytes = 512 << 10
	// MaxLogWait is the longest that a question for entries waits at the
	// coordinator, in seconds.
	MaxLogWait = 20
	// MaxVotesOf bounds the decisions in one question for votes.
	MaxVotesOf = 50

	// maxLogReads limits how many questions from signers a coordinator handles at one time. maxLogGuests is the
	// same limit for rebuilders' agents. Nearly all of these questions are waiting.
	maxLogReads  = 64
	maxLogGuests = 512
	// maxLogRequest bounds a question, in bytes.
	maxLogRequest = 1 << 10
)

// LogRequest asks for entries of the log from an index on.
type LogRequest struct {
	From int64 `json:"from"`
	// WaitSeconds lets the answer wait, at most [MaxLogWait], until there is a
	// published entry at From.
	WaitSeconds int `json:"waitSeconds,omitzero"`
	// Newest asks for the newest entry alone, wherever it is, with what a reader
	// needs to check all that follows it. From and WaitSeconds are zero then.
	Newest bool `json:"newest,omitzero"`
	// Piece asks for a piece of a repository's file instead; the rest is zero then.
	Piece *PieceOf `json:"piece,omitzero"`
	// VotesOf asks for the votes of the decisions at these entries instead; the rest is zero then.
	VotesOf []int64 `json:"votesOf,omitempty"`
}

// DecidedVotes holds the payloads of a decision about a release, and of the votes and reports that it names.
type DecidedVotes struct {
	Decision []byte   `json:"decision,omitempty"`
	Votes    [][]byte `json:"votes,omitempty"`
}

// LogReply holds the newest published checkpoint, a signed note, or nothing if
// there is none yet, and the entries from the index on. They all lie below the
// checkpoint; there may be more of them below it than the answer holds.
type LogReply struct {
	Checkpoint []byte           `json:"checkpoint"`
	Entries    []translog.Entry `json:"entries"`
	// Edge is, if the newest entry was asked for, the right edge of the tree of
	// the entries before it ([translog.ResumeRange]).
	Edge  []attest.Digest `json:"edge,omitempty"`
	Error *Error          `json:"error,omitzero"`
	Piece []byte          `json:"piece,omitempty"` // if it was asked for
	Votes []DecidedVotes  `json:"votes,omitempty"` // likewise
}

// LogAPI is what a coordinator answers on log.v1.read. The methods of [Conn] with the same names
// call it. They are called concurrently and must end with their context.
type LogAPI interface {
	// ReadLog gets a request without Piece.
	ReadLog(ctx context.Context, q LogRequest) LogReply
	DownloadPiece(ctx context.Context, p PieceOf) ([]byte, *Error)
}

// ServeLog answers those who follow the log until ctx ends; coordinators share
// the questions. What they answer is no secret: entries and their envelopes are
// public, and whoever asks verifies them.
func (c *Conn) ServeLog(ctx context.Context, api LogAPI) error {
	return c.serveQueue(ctx, logQueue, []endpoint{{
		name: "log", subject: subjectLog, limit: maxLogRequest, atOnce: maxLogReads, guests: maxLogGuests, time: MaxAPITime - 10*time.Second,
		asker: RoleSigner,
		handle: respond(maxLogRequest, func(ctx context.Context, _ string, q LogRequest) LogReply { return q.Dispatch(ctx, api) },
			func(r LogReply) *Error { return r.Error }),
	}})
}

// Dispatch calls the method of api that the request is for, unless the request is invalid.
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

// VotesOf returns the votes of the decisions at 1 to [MaxVotesOf] log entries, unverified. The answer
// has the order of the entries, and ends early if it would be too large. Older coordinators refuse
// with [KindInvalid].
func (c *Conn) VotesOf(ctx context.Context, entries []int64) ([]DecidedVotes, error) {
	r, err := c.ReadLog(ctx, LogRequest{VotesOf: entries})
	return r.Votes, err
}

// ReadLog asks for entries of the log. An answer without entries says that
// there was none at From in the time that the question waited.
func (c *Conn) ReadLog(ctx context.Context, q LogRequest) (LogReply, error) {
	r, err := callRetrying[LogReply](ctx, c, subjectLog, requestTimeout+time.Duration(q.WaitSeconds)*time.Second, q)
	return r, replyError(err, r.Error)
}

// DownloadPiece returns a piece of a file that the coordinators store; [KindNotFound] if they do
// not. Only its length is checked: [Conn.OpenFile] compares the whole file with its digest.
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

// Piece is [Conn.DownloadPiece] under the name that the signer's released interface has for it.
func (c *Conn) Piece(ctx context.Context, p PieceOf) ([]byte, error) { return c.DownloadPiece(ctx, p) }
