package bus

import (
	"context"
	"errors"
	"io"
	"strconv"

	"github.com/reprosign/reprosign/attest"
)

// When the builds of a release differ or fail, the coordinators request files from the
// rebuilders that explain why, such as build logs and the differing artifacts. They then
// have a rebuilder compare the artifacts with diffoscope. These constants bound the files.
const (
	// MaxBuildLog is how many bytes of the end of a build log a rebuilder keeps and
	// uploads. The end contains the error that stopped the build, and a browser can still
	// display this much.
	MaxBuildLog = 10 << 20
	// MaxOutput bounds an artifact that is sent for a comparison, in bytes. To compare larger
	// ones takes hours and tens of gigabytes.
	MaxOutput = 256 << 20
	// MaxBuildInfo bounds a .buildinfo or .BUILDINFO, in bytes. One with 1,500 packages has 60 KB.
	MaxBuildInfo = 1 << 20
	// MaxComparison bounds the text of a comparison, in bytes.
	MaxComparison = 5 << 20
	// MaxReleasesAsked bounds the releases in one [ExplainRequest].
	MaxReleasesAsked = 1000
)

// Values of [BuildFile].Kind.
const (
	FileLog        = "log"        // the end of a build log
	FileOutput     = "output"     // an artifact that differs
	FileComparison = "comparison" // the text of a comparison
	FilePublished  = "published"  // an artifact that the publisher has published and no rebuilder built
	FileBuildInfo  = "buildinfo"  // the .buildinfo or .BUILDINFO of a build
	FilePackages   = "packages"   // the packages of the build environment; the coordinators write it
	FileArtifact   = "artifact"   // an artifact for a publisher, see [DeliveryAPI]
)

// BuildFile is a file that explains why the builds of a release differ or fail, or an artifact
// on its way to a publisher.
type BuildFile struct {
	Release attest.Digest `json:"release"`
	Kind    string        `json:"kind"`
	// Name is the artifact's name, the rebuilder's name for a log or .buildinfo, or a comparison's number.
	Name string `json:"name"`
	// File has size 0 when a log is requested, because the signed statement has only the
	// log's digest. When a .buildinfo is requested, the digest is unknown too.
	File RepositoryFile `json:"file"`
}

// Limit returns the largest size of an uploaded file of this kind, in bytes. It returns 0
// for a kind that rebuilders do not upload.
func (f BuildFile) Limit() int64 {
	switch f.Kind {
	case FileLog:
		return MaxBuildLog
	case FileOutput, FilePublished:
		return MaxOutput
	case FileBuildInfo:
		return MaxBuildInfo
	case FileComparison:
		return MaxComparison
	case FileArtifact:
		return MaxDelivery
	}
	return 0
}

// BuildPiece carries one piece of a file that the coordinators have requested. Files travel
// in pieces of at most [MaxPiece] bytes, numbered from 0.
type BuildPiece struct {
	File   BuildFile `json:"file"`
	Number int       `json:"number"`
	Data   []byte    `json:"data"`
}

// Check returns an error if the file exceeds the limit of its kind, or if the piece does
// not pass [Piece.Check].
func (p *BuildPiece) Check() *Error {
	if limit := p.File.Limit(); p.File.File.Size > limit {
		return Errorf(KindInvalid, "file of %d bytes and kind %q, at most %d allowed", p.File.File.Size, p.File.Kind, limit)
	}
	return (&Piece{PieceOf: PieceOf{File: p.File.File, Number: p.Number}, Data: p.Data}).Check()
}

// MissingFile reports why a rebuilder cannot upload a requested file.
type MissingFile struct {
	File   BuildFile `json:"file"`
	Reason string    `json:"reason"` // shown to the public; must be clean according to [attest.CleanReason]
}

// Comparison is a task for a rebuilder: to compare two versions of an artifact. Use
// [Conn.OpenFile] to download them.
type Comparison struct {
	Release attest.Digest  `json:"release"`
	Number  int            `json:"number"` // within the release
	Try     int            `json:"try"`    // how often the task was assigned, including this time
	Name    string         `json:"name"`   // of the artifact
	First   RepositoryFile `json:"first"`
	Second  RepositoryFile `json:"second"`
}

// Values of [ComparisonResult].Outcome.
const (
	Compared          = "compared"
	ComparisonFailed  = "failed"
	ComparisonTimeout = "timed-out"
)

// ComparisonResult reports how a comparison ended. The rebuilder uploads the text
// afterwards, as a [BuildFile]. The comparison counts as made only once the text has
// arrived.
type ComparisonResult struct {
	Release attest.Digest  `json:"release"`
	Number  int            `json:"number"`
	Try     int            `json:"try"`
	Outcome string         `json:"outcome"`
	Text    RepositoryFile `json:"text"`
}

// TextFile returns the [BuildFile] that identifies the text in an upload.
func (r ComparisonResult) TextFile() BuildFile {
	return BuildFile{Release: r.Release, Kind: FileComparison, Name: strconv.Itoa(r.Number), File: r.Text}
}

// ExplainRequest is the union of a rebuilder's requests on api.v1.explain.<rebuilder>. Most
// of them help to explain why builds differ. Apart from AllKinds, exactly one field must be
// set.
type ExplainRequest struct {
	// Releases requests the list of files that the coordinators want from the rebuilder's
	// builds of these releases.
	Releases []attest.Digest `json:"releases,omitzero"`
	// AllKinds has no effect. Protocol 3 requires it together with Releases.
	AllKinds bool         `json:"allKinds,omitzero"`
	Piece    *BuildPiece  `json:"piece,omitzero"`
	Missing  *MissingFile `json:"missing,omitzero"`
	// Compare requests a [Comparison] task.
	Compare bool              `json:"compare,omitzero"`
	Result  *ComparisonResult `json:"result,omitzero"`
	// Working is a heartbeat, which lists the releases that one process of the rebuilder is
	// building.
	Working *Working `json:"working,omitzero"`
	// Offer offers to upload the outputs of a build, for a publisher to download.
	Offer *Offer `json:"offer,omitzero"`
}

func (q ExplainRequest) check() *Error {
	fieldsSet := countTrue(len(q.Releases) > 0, q.Piece != nil, q.Missing != nil, q.Compare, q.Result != nil, q.Working != nil, q.Offer != nil)
	switch {
	case fieldsSet != 1:
		return Errorf(KindInvalid, "request has %d of releases, piece, missing, compare, result, working and offer, must have one", fieldsSet)
	case len(q.Releases) > MaxReleasesAsked:
		return Errorf(KindInvalid, "request names %d releases, at most %d allowed", len(q.Releases), MaxReleasesAsked)
	case q.Piece != nil:
		return q.Piece.Check()
	case q.Missing != nil && q.Missing.Reason != attest.CleanReason(q.Missing.Reason):
		return Errorf(KindInvalid, "the reason for a missing file must be one line of 1 to %d bytes", attest.MaxReason)
	case q.Offer != nil && q.Offer.Missing != "":
		return checkArtifactNames(q.Offer.Missing)
	case q.Working != nil:
		return q.Working.check()
	case q.Result != nil:
		r := q.Result
		if r.Outcome != Compared && r.Outcome != ComparisonFailed && r.Outcome != ComparisonTimeout {
			return Errorf(KindInvalid, "comparison ended as %q, must be %s, %s or %s", r.Outcome, Compared, ComparisonFailed, ComparisonTimeout)
		}
		if r.Text.Size < 1 || r.Text.Size > MaxComparison {
			return Errorf(KindInvalid, "comparison has a text of %d bytes, 1 to %d allowed", r.Text.Size, MaxComparison)
		}
	}
	return nil
}

// ExplainReply is the reply to an [ExplainRequest].
type ExplainReply struct {
	Wanted     []BuildFile    `json:"wanted,omitzero"`
	Comparison *Comparison    `json:"comparison,omitzero"` // the reply to Compare; nil if there is no task
	Upload     *ArtifactPiece `json:"upload,omitzero"`     // the reply to Offer
	Error      *Error         `json:"error,omitzero"`
}

// ExplainAPI is the interface that a coordinator serves on api.v1.explain.<rebuilder>.
// Clients use the methods of [ExplainClient] with the same names. [ExplainRequest.Dispatch]
// checks the limits of a request before it calls a method.
type ExplainAPI interface {
	DeliveryAPI

	WantedFiles(ctx context.Context, rebuilder string, releases []attest.Digest) ([]BuildFile, *Error)
	// UploadBuildPiece is called for each piece of [ExplainClient.UploadBuildFile].
	UploadBuildPiece(ctx context.Context, rebuilder string, p BuildPiece) *Error
	ReportMissingFile(ctx context.Context, rebuilder string, m MissingFile) *Error
	ClaimComparison(ctx context.Context, rebuilder string) (*Comparison, *Error)
	FinishComparison(ctx context.Context, rebuilder string, r ComparisonResult) *Error
	Heartbeat(ctx context.Context, rebuilder string, w Working) *Error
}

// Dispatch validates q and calls the matching method of api.
func (q ExplainRequest) Dispatch(ctx context.Context, api ExplainAPI, rebuilder string) (r ExplainReply) {
	r.Error = q.check()
	switch {
	case r.Error != nil:
	case q.Piece != nil:
		r.Error = api.UploadBuildPiece(ctx, rebuilder, *q.Piece)
	case q.Missing != nil:
		r.Error = api.ReportMissingFile(ctx, rebuilder, *q.Missing)
	case q.Compare:
		r.Comparison, r.Error = api.ClaimComparison(ctx, rebuilder)
	case q.Result != nil:
		r.Error = api.FinishComparison(ctx, rebuilder, *q.Result)
	case q.Working != nil:
		r.Error = api.Heartbeat(ctx, rebuilder, *q.Working)
	case q.Offer != nil:
		r.Upload, r.Error = api.OfferArtifacts(ctx, rebuilder, *q.Offer)
	default:
		r.Wanted, r.Error = api.WantedFiles(ctx, rebuilder, q.Releases)
	}
	return r
}

// Explain sends q on api.v1.explain.<rebuilder> and returns the reply. [ExplainClient] has
// a typed method for each kind of request.
func (c *Conn) Explain(ctx context.Context, rebuilder string, q ExplainRequest) (ExplainReply, error) {
	r, err := callRetrying[ExplainReply](ctx, c, explainSubject(rebuilder), requestTimeout, q)
	return r, replyError(err, r.Error)
}

// Explainer is the transport of an [ExplainClient]. [Conn] implements it.
type Explainer interface {
	Explain(ctx context.Context, rebuilder string, q ExplainRequest) (ExplainReply, error)
}

// ExplainClient calls the operations of [ExplainAPI] on behalf of one rebuilder.
type ExplainClient struct {
	Conn      Explainer
	Rebuilder string
}

// WantedFiles returns the files that the rebuilder should upload from its builds of 1 to
// [MaxReleasesAsked] releases.
func (c ExplainClient) WantedFiles(ctx context.Context, releases []attest.Digest) ([]BuildFile, error) {
	r, err := c.Conn.Explain(ctx, c.Rebuilder, ExplainRequest{Releases: releases, AllKinds: true})
	return r.Wanted, err
}

// ReportMissingFile reports that this rebuilder cannot upload a requested file. This ends
// the assignment, so that the coordinators can request the file from another rebuilder that
// has it.
func (c ExplainClient) ReportMissingFile(ctx context.Context, m MissingFile) error {
	_, err := c.Conn.Explain(ctx, c.Rebuilder, ExplainRequest{Missing: &m})
	return err
}

// UploadBuildFile uploads f piece by piece. The reader supplies its content. The error is
// of [KindDenied] unless the coordinators have requested f from this rebuilder.
func (c ExplainClient) UploadBuildFile(ctx context.Context, f BuildFile, from io.Reader) error {
	return c.uploadPieces(ctx, f, 0, from)
}

// uploadPieces uploads the pieces of f, starting with number first. The reader must be
// positioned at that piece.
func (c ExplainClient) uploadPieces(ctx context.Context, f BuildFile, first int, from io.Reader) error {
	for number := first; number < f.File.Pieces(); number++ {
		data := make([]byte, PieceOf{File: f.File, Number: number}.length())
		if _, err := io.ReadFull(from, data); err != nil {
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				err = errors.New("the file became shorter during the upload")
			}
			return err
		}
		if _, err := c.Conn.Explain(ctx, c.Rebuilder, ExplainRequest{Piece: &BuildPiece{File: f, Number: number, Data: data}}); err != nil {
			return err
		}
	}
	return nil
}

// ClaimComparison claims a comparison task for this rebuilder. It returns nil if there is
// none.
func (c ExplainClient) ClaimComparison(ctx context.Context) (*Comparison, error) {
	r, err := c.Conn.Explain(ctx, c.Rebuilder, ExplainRequest{Compare: true})
	return r.Comparison, err
}

// FinishComparison reports how a comparison ended. Upload [ComparisonResult.TextFile] next. The
// error is of [KindConflict] if the comparison was handed to another rebuilder since.
func (c ExplainClient) FinishComparison(ctx context.Context, r ComparisonResult) error {
	_, err := c.Conn.Explain(ctx, c.Rebuilder, ExplainRequest{Result: &r})
	return err
}
