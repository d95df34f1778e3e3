package bus

import (
	"context"

	"github.com/reprosign/reprosign/attest"
)

// Limits that keep the replies of [ListedAPI] below [MaxMessage].
const (
	// MaxListed bounds the files in a request, and those in [Changes].
	MaxListed = 4000
	// MaxDecisions bounds the decisions about one file.
	MaxDecisions = 4
)

// ListedRequest queries what a publisher must serve next to the files that its repository
// lists: the signer's decisions about them, and notices such as withdrawals (see [Notice]).
// Set Suites and one of Files, Origins, ChangedSince and NoticesAfter. To query which files an index
// has listed in the past, set only Record.
type ListedRequest struct {
	Suites []string `json:"suites,omitempty"` // the suites whose decisions count, the preferred one first

	// These are the arguments of [Conn.FileDecisions], [Conn.FileOrigins],
	// [Conn.ChangedFiles] and [Conn.Notices].
	Files        []attest.Digest `json:"files,omitempty"`
	Origins      []attest.Digest `json:"origins,omitempty"`
	ChangedSince *int64          `json:"changedSince,omitzero"`
	NoticesAfter *int64          `json:"noticesAfter,omitzero"`

	Record *RecordRequest `json:"record,omitzero"`
}

// ListedReply is the reply to a [ListedRequest]. Only the field that matches the request is
// set.
type ListedReply struct {
	Decisions []FileDecision `json:"decisions,omitempty"`
	Origins   []FileOrigin   `json:"origins,omitempty"`
	Changes   Changes        `json:"changes,omitzero"`
	Notices   []Notice       `json:"notices,omitempty"`
	Record    RecordPage     `json:"record,omitzero"`
}

// EvidenceState says whether a decided release has its final evidence.
type EvidenceState string

// The states of evidence.
const (
	EvidenceReady   EvidenceState = "ready"
	EvidenceWaiting EvidenceState = "waiting"
	EvidenceStopped EvidenceState = "stopped" // the release ended before it was signed
)

// FileDecision refers to a decision about a file in the published log.
type FileDecision struct {
	File     attest.Digest `json:"file"`
	Release  attest.Digest `json:"release"`
	Evidence EvidenceState `json:"evidence"`
}

// Changes lists the files that were decided or withdrawn, or whose withdrawal was lifted
// (canceled by the admins).
type Changes struct {
	Files   []attest.Digest `json:"files,omitempty"`
	All     bool            `json:"all,omitzero"` // Files is empty, and any file may have changed
	LogSize int64           `json:"logSize"`      // pass this as since in the next call of ChangedFiles
}

// Notice is a signed statement that changes which files an index may list. It is either a
// withdrawal, or an approval by the admins that lifts a withdrawal or exempts files from an
// index's rule. The withdrawal of a release comes with the release's opening (the statement
// that started it) and with the decisions about its request.
type Notice struct {
	// Position is the cursor for [Conn.Notices].
	Position   int64              `json:"position"`
	Approval   *attest.Envelope   `json:"approval,omitzero"`
	Withdrawal *attest.Envelope   `json:"withdrawal,omitzero"`
	Opening    *attest.Envelope   `json:"opening,omitzero"`
	Decisions  []*attest.Envelope `json:"decisions,omitempty"`
}

// ListedAPI is the part of a [StatusAPI] that serves the methods of [Conn] with the same
// names.
type ListedAPI interface {
	RecordAPI

	FileDecisions(ctx context.Context, suites []string, files []attest.Digest) ([]FileDecision, *Error)
	ChangedFiles(ctx context.Context, suites []string, since int64) (Changes, *Error)
	Notices(ctx context.Context, suites []string, after int64) ([]Notice, *Error)
}

func (q ListedRequest) dispatch(ctx context.Context, api ListedAPI) (r ListedReply, err *Error) {
	fieldsSet := countTrue(len(q.Files) > 0, len(q.Origins) > 0, q.ChangedSince != nil, q.NoticesAfter != nil, q.Record != nil)
	switch {
	case fieldsSet == 1 && q.Record != nil:
		r.Record, err = q.Record.dispatch(ctx, api)
	case fieldsSet != 1 || len(q.Suites) == 0:
		err = Errorf(KindInvalid, "expected suites, and one of files, origins, changedSince and noticesAfter; or only record")
	case len(q.Files) > MaxListed:
		err = Errorf(KindInvalid, "%d files, at most %d allowed", len(q.Files), MaxListed)
	case len(q.Origins) > MaxOrigins:
		err = Errorf(KindInvalid, "%d files, at most %d allowed", len(q.Origins), MaxOrigins)
	case len(q.Origins) > 0:
		r.Origins, err = api.FileOrigins(ctx, q.Suites, q.Origins)
	case q.ChangedSince != nil:
		r.Changes, err = api.ChangedFiles(ctx, q.Suites, *q.ChangedSince)
	case q.NoticesAfter != nil:
		r.Notices, err = api.Notices(ctx, q.Suites, *q.NoticesAfter)
	default:
		r.Decisions, err = api.FileDecisions(ctx, q.Suites, q.Files)
	}
	return r, err
}

func (c *Conn) callListed(ctx context.Context, q ListedRequest) (ListedReply, error) {
	r, err := c.statusOnce(ctx, StatusRequest{Listed: &q})
	return r.Listed, err
}

// FileDecisions returns the decisions about 1 to [MaxListed] files, at most [MaxDecisions]
// for each. It omits a decision if a withdrawal covers the file in that release.
//
// Among the decisions about one file, releases that have not ended come first, and signed
// ones before unsigned ones. Ties go by the order of suites, and then to the latest
// decision.
func (c *Conn) FileDecisions(ctx context.Context, suites []string, files []attest.Digest) ([]FileDecision, error) {
	r, err := c.callListed(ctx, ListedRequest{Suites: suites, Files: files})
	return r.Decisions, err
}

// ChangedFiles returns the files that have changed since the published log had the size
// since. The result has All set instead if there are too many, or if since is 0 or exceeds
// the log's size.
func (c *Conn) ChangedFiles(ctx context.Context, suites []string, since int64) (Changes, error) {
	r, err := c.callListed(ctx, ListedRequest{Suites: suites, ChangedSince: &since})
	return r.Changes, err
}

// Notices returns the next page of notices whose Position is greater than after. Pass 0 for
// the first page. An empty result marks the end.
func (c *Conn) Notices(ctx context.Context, suites []string, after int64) ([]Notice, error) {
	r, err := c.callListed(ctx, ListedRequest{Suites: suites, NoticesAfter: &after})
	return r.Notices, err
}
