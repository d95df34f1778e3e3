package bus

import (
	"context"
	"io"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
)

// MaxDelivery bounds the artifacts of one release that are downloaded through the coordinators,
// together, in bytes.
const MaxDelivery = 8 << 30

// PieceTimeout is how long one piece may be under way. An upload has not stopped before it passes.
const PieceTimeout = requestTimeout

// DeliveryRequest asks the coordinators to get artifacts of a signed release from its rebuilders.
// It holds for half a minute, so repeat it until they are stored.
type DeliveryRequest struct {
	Release attest.Digest `json:"release"`
	// Names may be empty. Then the answer says only whether anything of the release is withdrawn.
	Names []string `json:"names,omitzero"`
}

// Delivery answers a [DeliveryRequest].
type Delivery struct {
	Stored   []string `json:"stored,omitzero"`   // the names that can be downloaded now
	Uploaded int64    `json:"uploaded,omitzero"` // bytes of the others that have arrived
	// Asked are the rebuilders that may have one of the others, if none of them is uploading.
	Asked []string `json:"asked,omitzero"`
}

// ArtifactPiece names a piece of an artifact; the first one has number 0.
type ArtifactPiece struct {
	Release attest.Digest `json:"release"`
	Name    string        `json:"name"`
	PieceOf `json:",inline"`
}

// Offer says that an agent has voted on a release, and asks which output it is to upload next.
type Offer struct {
	Release attest.Digest `json:"release"`
	// Leaving says that the agent and its disk will not be there when a publisher asks.
	Leaving bool `json:"leaving,omitzero"`
	// Missing is the name of the output that the agent was asked for last, if it does not have it.
	Missing string `json:"missing,omitzero"`
}

// DeliveryAPI is how the agreed artifacts get from a rebuilder to a publisher. Its functions are on
// the subjects of [SubmitAPI], [StatusAPI] and [ExplainAPI]. The methods of [Conn] and
// [ExplainClient] with the same names call it. Older coordinators refuse them as [KindInvalid].
type DeliveryAPI interface {
	RequestArtifacts(ctx context.Context, q DeliveryRequest) (*Delivery, *Error)
	DownloadArtifact(ctx context.Context, p ArtifactPiece) ([]byte, *Error)
	RequestedReleases(ctx context.Context, waitSeconds int) ([]attest.Digest, *Error)
	OfferArtifacts(ctx context.Context, rebuilder string, o Offer) (*ArtifactPiece, *Error)
}

func (q *DeliveryRequest) check() *Error {
	if len(q.Names) > attest.MaxArtifacts {
		return Errorf(KindInvalid, "request names %d artifacts, at most %d allowed", len(q.Names), attest.MaxArtifacts)
	}
	return checkArtifactNames(q.Names...)
}

func (p *ArtifactPiece) check() *Error {
	if p.File.Size > MaxDelivery || p.length() == 0 {
		return Errorf(KindInvalid, "an artifact of %d bytes has no piece %d that can be downloaded", p.File.Size, p.Number)
	}
	return checkArtifactNames(p.Name)
}

func checkArtifactNames(names ...string) *Error {
	for _, name := range names {
		if err := attest.CheckArtifactName(name); err != nil {
			return Errorf(KindInvalid, "%v", err)
		}
	}
	return nil
}

// RequestArtifacts asks, as a publisher, for artifacts of a signed release. The error is of
// [KindConflict] if the release or one of its files is withdrawn, of [KindDenied] past
// [MaxDelivery], and of [KindNotFound] if no rebuilder has one of them any more.
func (c *Conn) RequestArtifacts(ctx context.Context, publisher string, q DeliveryRequest) (Delivery, error) {
	r, err := c.submitToNewer(ctx, publisher, SubmitRequest{Deliver: &q})
	return required(r.Delivery, err, KindInternal, "the coordinator's answer does not mention the artifacts")
}

// DownloadArtifact returns, as a publisher, a piece of an artifact; [KindNotFound] if it is not
// stored, or withdrawn. Only its length is checked.
func (c *Conn) DownloadArtifact(ctx context.Context, publisher string, p ArtifactPiece) ([]byte, error) {
	r, err := c.submitToNewer(ctx, publisher, SubmitRequest{Download: &p})
	if err != nil {
		return nil, err
	}
	if problem := (&Piece{PieceOf: p.PieceOf, Data: r.Data}).Check(); problem != nil {
		return nil, Errorf(KindInternal, "the coordinator's answer is wrong: %v", problem)
	}
	return r.Data, nil
}

// OpenArtifact is [Conn.OpenFile] for an artifact that [Conn.RequestArtifacts] reports as stored.
func (c *Conn) OpenArtifact(ctx context.Context, publisher string, release attest.Digest, a attest.Artifact) (io.ReadCloser, error) {
	return openPieces(ctx, RepositoryFile{SHA256: a.SHA256, Size: a.Size}, func(ctx context.Context, p PieceOf) ([]byte, error) {
		return c.DownloadArtifact(ctx, publisher, ArtifactPiece{Release: release, Name: a.Name, PieceOf: p})
	})
}

// submitToNewer repeats a request that is refused as invalid: during an upgrade, each one may
// reach an older coordinator by chance.
func (c *Conn) submitToNewer(ctx context.Context, publisher string, q SubmitRequest) (r SubmitReply, err error) {
	const tries, pause = 32, 5 * time.Millisecond
	for range tries {
		r, err = c.submit(ctx, publisher, requestTimeout, q)
		if KindOf(err) != KindInvalid || retry.Sleep(ctx, pause) != nil {
			break
		}
	}
	return r, err
}

// RequestedReleases returns at most [MaxReleasesAsked] releases whose artifacts a publisher waits
// for. If there is none, it waits some seconds for one.
func (c *Conn) RequestedReleases(ctx context.Context) ([]attest.Digest, error) {
	r, err := c.statusOnce(ctx, StatusRequest{Requested: true, WaitSeconds: pollSeconds})
	return r.Requested, err
}

// OfferArtifacts returns the output that the agent is to upload next, and the piece to begin with;
// nil if there is none.
func (c ExplainClient) OfferArtifacts(ctx context.Context, o Offer) (*ArtifactPiece, error) {
	r, err := c.Conn.Explain(ctx, c.Rebuilder, ExplainRequest{Offer: &o})
	if err == nil && r.Upload != nil && (r.Upload.Release != o.Release || r.Upload.check() != nil) {
		return nil, Errorf(KindInternal, "the coordinator asks for a piece that no artifact of release %s has", o.Release.Short())
	}
	return r.Upload, err
}

// BuildFile returns the file that the artifact is uploaded as.
func (p *ArtifactPiece) BuildFile() BuildFile {
	return BuildFile{Release: p.Release, Kind: FileArtifact, Name: p.Name, File: p.File}
}

// UploadArtifact sends an artifact from the piece on that [ExplainClient.OfferArtifacts] returned.
// The error is of [KindDenied] if it is no longer needed.
func (c ExplainClient) UploadArtifact(ctx context.Context, first ArtifactPiece, file io.ReaderAt) error {
	rest := io.NewSectionReader(file, int64(first.Number)*MaxPiece, first.File.Size)
	return c.uploadPieces(ctx, first.BuildFile(), first.Number, rest)
}
