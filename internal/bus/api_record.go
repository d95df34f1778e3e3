package bus

import (
	"context"
	"errors"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
)

// The coordinators keep a record of the files that each repository index has listed over
// time. The record consists of spans: an [indexrecord.Span] is the range of signed versions
// of the index that listed one file.
//
// These limits keep the messages of [RecordAPI] below [MaxRequest] and [MaxMessage], even
// with the longest texts.
const (
	// MaxRecordNames bounds the names in a request. [MaxListed] bounds its files.
	MaxRecordNames = 250
	// MaxSpans bounds the spans in a page. A shorter page is the last page.
	MaxSpans = 250
	// MaxOrigins bounds the files in one request of [Conn.FileOrigins].
	MaxOrigins = 500
)

// recordTries limits the attempts of [Conn.IndexRecord], which starts over if an index is
// signed while it reads.
const recordTries = 5

var errRecordChanged = Errorf(KindUnavailable, "the index was signed again while its record was read; try again")

// IndexRecordQuery selects the spans whose package or source is in Names, or whose SHA-256 is in
// Files. It also selects the files that a release in Suites has built from a source in Names.
type IndexRecordQuery struct {
	Index  IndexName       `json:"index"`
	Names  []string        `json:"names,omitempty"`
	Files  []attest.Digest `json:"files,omitempty"`
	Suites []string        `json:"suites,omitempty"`
}

// RecordRequest requests one page of a query's result.
type RecordRequest struct {
	IndexRecordQuery `json:",inline"`

	Skip int `json:"skip,omitzero"` // how many spans the earlier pages had
}

// RecordPage is the reply to a [RecordRequest].
type RecordPage struct {
	// Through is the number of the newest version of the index in the record, or 0 if there
	// is no record. Pages are consistent with each other only if they have the same value.
	Through int64 `json:"through"`
	// Spans is the page. On the wire, the field Entered is 0 in place of
	// [indexrecord.Unrecorded], a huge negative number that many JSON readers would round.
	Spans []indexrecord.Span `json:"spans,omitempty"`
}

// FileOrigin says where a file comes from, and whether it is withdrawn.
type FileOrigin struct {
	File attest.Digest `json:"file"`
	// Source and Version name the first logged release that has the file, and LogIndex is the
	// position of its decision. Source is empty if there is no such release.
	Source   string `json:"source,omitzero"`
	Version  string `json:"version,omitzero"`
	LogIndex *int64 `json:"logIndex,omitzero"`
	// IsWithdrawn counts all withdrawals in force. IsWithdrawnByAdmin counts only those of
	// an admin that no restore has lost.
	IsWithdrawn        bool `json:"isWithdrawn,omitzero"`
	IsWithdrawnByAdmin bool `json:"isWithdrawnByAdmin,omitzero"`
}

// RecordAPI is the part of a [ListedAPI] that serves [Conn.IndexRecord] and [Conn.FileOrigins].
type RecordAPI interface {
	IndexRecord(ctx context.Context, q RecordRequest) (RecordPage, *Error)
	FileOrigins(ctx context.Context, suites []string, files []attest.Digest) ([]FileOrigin, *Error)
}

// FileOrigins returns the origin of each of files, in no particular order. Only the releases
// in suites count.
func (c *Conn) FileOrigins(ctx context.Context, suites []string, files []attest.Digest) ([]FileOrigin, error) {
	var origins []FileOrigin
	for batch := range slices.Chunk(files, MaxOrigins) {
		r, err := c.callListed(ctx, ListedRequest{Suites: suites, Origins: batch})
		if err != nil {
			return nil, err
		}
		origins = append(origins, r.Origins...)
	}
	return origins, nil
}

// RecordedText sanitizes text, a field of an index entry, into the form that the record
// stores. An irregular entry can contain arbitrary bytes, which neither the database nor
// JSON accepts.
func RecordedText(text string) string {
	if text == "" {
		return ""
	}
	return attest.CleanReason(text)
}

func (q RecordRequest) dispatch(ctx context.Context, api RecordAPI) (RecordPage, *Error) {
	if err := q.check(); err != nil {
		return RecordPage{}, err
	}
	return api.IndexRecord(ctx, q)
}

func (q RecordRequest) check() *Error {
	switch {
	case attest.CheckName(q.Index.Suite) != nil || attest.CheckName(q.Index.Index) != nil:
		return Errorf(KindInvalid, "no index can have this suite and name")
	case slices.ContainsFunc(q.Suites, func(suite string) bool { return attest.CheckName(suite) != nil }):
		return Errorf(KindInvalid, "no suite can have this name")
	case q.Skip < 0:
		return Errorf(KindInvalid, "skip is %d, must not be negative", q.Skip)
	case len(q.Names) > MaxRecordNames:
		return Errorf(KindInvalid, "%d names, at most %d allowed", len(q.Names), MaxRecordNames)
	case len(q.Files) > MaxListed:
		return Errorf(KindInvalid, "%d files, at most %d allowed", len(q.Files), MaxListed)
	case slices.ContainsFunc(q.Names, func(name string) bool { return name != RecordedText(name) }):
		return Errorf(KindInvalid, "a name has control characters, or more than %d bytes", attest.MaxReason)
	}
	return nil
}

// IndexRecord returns the spans that match q, in no particular order. They record the
// packages that the index has listed, up to its last signed version. The query may have any
// length.
func (c *Conn) IndexRecord(ctx context.Context, q IndexRecordQuery) ([]indexrecord.Span, error) {
	for range recordTries {
		pages, err := c.readRecordPages(ctx, q)
		if !errors.Is(err, errRecordChanged) {
			return distinctSpans(pages), err
		}
	}
	return nil, errRecordChanged
}

// readRecordPages fetches all pages for q. It returns errRecordChanged if the record
// changes between two pages.
func (c *Conn) readRecordPages(ctx context.Context, q IndexRecordQuery) ([]RecordPage, error) {
	var pages []RecordPage
	for _, request := range q.split() {
		for {
			page, err := c.fetchRecordPage(ctx, request)
			if err != nil {
				return nil, err
			}
			pages = append(pages, page)
			if page.Through != pages[0].Through {
				return nil, errRecordChanged
			}
			if len(page.Spans) < MaxSpans {
				break
			}
			request.Skip += MaxSpans
		}
	}
	return pages, nil
}

// split divides q into requests that stay within the limits. Even an empty query yields one
// request, so that the caller learns whether the coordinator keeps records.
func (q IndexRecordQuery) split() []RecordRequest {
	var requests []RecordRequest
	for len(requests) == 0 || len(q.Names) > 0 || len(q.Files) > 0 {
		part := IndexRecordQuery{Index: q.Index, Suites: q.Suites, Files: q.Files[:min(len(q.Files), MaxListed)]}
		for _, name := range q.Names[:min(len(q.Names), MaxRecordNames)] {
			part.Names = append(part.Names, RecordedText(name))
		}
		requests = append(requests, RecordRequest{IndexRecordQuery: part})
		q.Names = q.Names[len(part.Names):]
		q.Files = q.Files[len(part.Files):]
	}
	return requests
}

func (c *Conn) fetchRecordPage(ctx context.Context, q RecordRequest) (RecordPage, error) {
	if err := q.check(); err != nil {
		return RecordPage{}, err
	}
	r, err := c.statusOnce(ctx, StatusRequest{Listed: &ListedRequest{Record: &q}})
	return r.Listed.Record, err
}

// distinctSpans returns each span of pages once, although several requests may have
// selected it. It also restores [indexrecord.Unrecorded]; see [RecordPage].
func distinctSpans(pages []RecordPage) []indexrecord.Span {
	var spans []indexrecord.Span
	seen := map[indexrecord.Span]bool{}
	for _, page := range pages {
		for _, s := range page.Spans {
			if s.Entered == 0 {
				s.Entered = indexrecord.Unrecorded
			}
			if !seen[s] {
				seen[s] = true
				spans = append(spans, s)
			}
		}
	}
	return spans
}
