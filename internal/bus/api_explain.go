package bus

import (
	"context"
	"errors"
	"io"
	"strconv"

	"github.com/reprosign/reprosign/attest"
)

// Bounds of the files that explain why builds differ.
const (
	// MaxBuildLog is how much of the end of a build log an agent keeps and sends, in bytes:
	// the error that ended a build is there, and a browser can still show it.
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

// What a [BuildFile] can be.
const (
	FileLog        = "log"        // the end of a build log
	FileOutput     = "output"     // an artifact that differs
	FileComparison = "comparison" // the text of a comparison
	FilePublished  = "published"  // an artifact that a public claim names and no rebuilder got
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
	// File has size 0 if a log is asked for: only its digest is in the signed statement. Of a
	// .buildinfo not even that is known.
	File RepositoryFile `json:"file"`
}

// Limit returns how large a file of this kind may be, in bytes.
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

// BuildPiece brings a piece of a file that the coordinators want.
type BuildPiece struct {
	File   BuildFile `json:"file"`
	Number int       `json:"number"`
	Data   []byte    `json:"data"`
}

// Check reports why the piece cannot be one.
func (p *BuildPiece) Check() *Error {
	if limit := p.File.Limit(); p.File.File.Size > limit {
		return Errorf(KindInvalid, "file of %d bytes and kind %q, at most %d allowed", p.File.File.Size, p.File.Kind, limit)
	}
	return (&Piece{PieceOf: PieceOf{File: p.File.File, Number: p.Number}, Data: p.Data}).Check()
}

// MissingFile says why a rebuilder cannot upload a file that it was asked for.
type MissingFile struct {
	File   BuildFile `json:"file"`
	Reason string    `json:"reason"` // for the public; see [attest.CleanReason]
}

// Comparison asks a rebuilder to compare two versions of an artifact. [Conn.OpenFile]
// reads them.
type Comparison struct {
	Release attest.Digest  `json:"release"`
	Number  int            `json:"number"` // within the release
	Try     int            `json:"try"`    // how often it was handed out, this time included
	Name    string         `json:"name"`   // of the artifact
	First   RepositoryFile `json:"first"`
	Second  RepositoryFile `json:"second"`
}

// How a comparison ended.
const (
	Compared          = "compared"
	ComparisonFailed  = "failed"
	ComparisonTimeout = "timed-out"
)

// ComparisonResult says how a comparison ended. The text is brought after it, as a
// [BuildFile]; until it is there, the comparison counts as not made.
type ComparisonResult struct {
	Release attest.Digest  `json:"release"`
	Number  int            `json:"number"`
	Try     int            `json:"try"`
	Outcome string         `json:"outcome"`
	Text    RepositoryFile `json:"text"`
}

// TextFile returns the file that the text is brought as.
func (r ComparisonResult) TextFile() BuildFile {
	return BuildFile{Release: r.Release, Kind: FileComparison, Name: strconv.Itoa(r.Number), File: r.Text}
}

// ExplainRequest is what a rebuilder asks and brings to explain why builds differ. It has
// one member.
type ExplainRequest struct {
	// Releases asks which files of the rebuilder's builds of these releases are wanted.
	Releases []attest.Digest `json:"releases,omitzero"`
	// AllKinds goes with Releases. It says that the agent also uploads [FilePublished] and
	// [FileBuildInfo]. Older coordinators refuse it, as [KindInvalid].
	AllKinds bool         `json:"allKinds,omitzero"`
	Piece    *BuildPiece  `json:"piece,omitzero"`
	Missing  *MissingFile `json:"missing,omitzero"`
	// Compare asks for a comparison to make.
	Compare bool              `json:"compare,omitzero"`
	Result  *ComparisonResult `json:"result,omitzero"`
	// Working says why answers are missing: what one of the rebuilder's agents builds now.
	Working *Working `json:"working,omitzero"`
	Offer   *Offer   `json:"offer,omitzero"`
}

func (q ExplainRequest) check() *Error {
	members := countTrue(len(q.Releases) > 0, q.Piece != nil, q.Missing != nil, q.Compare, q.Result != nil, q.Working != nil, q.Offer != nil)
	switch {
	case members != 1:
		return Errorf(KindInvalid, "request has %d of releases, piece, missing, compare, result, working and offer, must have one", members)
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

// ExplainReply answers an [ExplainRequest].
type ExplainReply struct {
	Wanted     []BuildFile    `json:"wanted,omitzero"`
	Comparison *Comparison    `json:"comparison,omitzero"` // if one was asked for and there is one
	Upload     *ArtifactPiece `json:"upload,omitzero"`     // answers an offer
	Error      *Error         `json:"error,omitzero"`
}

// ExplainAPI is what a coordinator answers on api.v1.explain.<rebuilder>. The methods of
// [ExplainClient] with the same names call it. Arguments are within the limits of this package.
//
// Coordinators that do not know this subject yet look like none: calls fail with
// [KindUnavailable] or [KindDenied].
type ExplainAPI interface {
	DeliveryAPI

	WantedFiles(ctx context.Context, rebuilder string, releases []attest.Digest, allKinds bool) ([]BuildFile, *Error)
	// UploadBuildPiece is called for each piece of [ExplainClient.UploadBuildFile].
	UploadBuildPiece(ctx context.Context, rebuilder string, p BuildPiece) *Error
	ReportMissingFile(ctx context.Context, rebuilder string, m MissingFile) *Error
	ClaimComparison(ctx context.Context, rebuilder string) (*Comparison, *Error)
	FinishComparison(ctx context.Context, rebuilder string, r ComparisonResult) *Error
	Heartbeat(ctx context.Context, rebuilder string, w Working) *Error
}

// Dispatch calls the method of api that the request is for, unless the request is invalid.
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
		r.Wanted, r.Error = api.WantedFiles(ctx, rebuilder, q.Releases, q.AllKinds)
	}
	return r
}

// Explain sends a message on api.v1.explain.<rebuilder>, for [ExplainClient].
func (c *Conn) Explain(ctx context.Context, rebuilder string, q ExplainRequest) (ExplainReply, error) {
	r, err := ask[ExplainReply](ctx, c, explainSubject(rebuilder), requestTimeout, q)
	return r, replyError(err, r.Error)
}

// Explainer carries the messages of api.v1.explain.<rebuilder>. [Conn] is one.
type Explainer interface {
	Explain(ctx context.Context, rebuilder string, q ExplainRequest) (ExplainReply, error)
}

// ExplainClient calls the functions that share this subject, in the name of one rebuilder.
type ExplainClient struct {
	Conn      Explainer
	Rebuilder string
}

// WantedFiles asks which files of its builds a rebuilder is to upload, for 1 to
// [MaxReleasesAsked] releases.
func (c ExplainClient) WantedFiles(ctx context.Context, releases []attest.Digest) ([]BuildFile, error) {
	r, err := c.Conn.Explain(ctx, c.Rebuilder, ExplainRequest{Releases: releases, AllKinds: true})
	if KindOf(err) == KindInvalid { // an older coordinator
		r, err = c.Conn.Explain(ctx, c.Rebuilder, ExplainRequest{Releases: releases})
	}
	return r.Wanted, err
}

// ReportMissingFile says why a file that this rebuilder was asked for does not come. Another
// rebuilder is then asked at once, and this one again later.
func (c ExplainClient) ReportMissingFile(ctx context.Context, m MissingFile) error {
	_, err := c.Conn.Explain(ctx, c.Rebuilder, ExplainRequest{Missing: &m})
	return err
}

// UploadBuildFile sends a file that the coordinators asked this rebuilder for, piece by piece.
// They refuse any other with [KindDenied].
func (c ExplainClient) UploadBuildFile(ctx context.Context, f BuildFile, from io.Reader) error {
	return c.uploadPieces(ctx, f, 0, from)
}

// uploadPieces sends the pieces from the number first on, with which from begins.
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

// ClaimComparison asks for a comparison that this rebuilder is to make; nil if there is none.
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
