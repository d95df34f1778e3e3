package bus

import (
	"context"
	"io"

	"github.com/reprosign/reprosign/attest"
)

// MaxDelivery limits the total size, in bytes, of the artifacts that one [DeliveryRequest]
// names. A delivery transfers the built files of a release from a rebuilder through the
// coordinators to a publisher.
const MaxDelivery = 8 << 30

// PieceTimeout is the timeout for transferring one piece, a chunk of a file that fits into
// a message. An upload must not be considered stalled until it has been idle for this long.
const PieceTimeout = requestTimeout

// DeliveryRequest asks the coordinators to fetch artifacts of a signed release from its
// rebuilders. It expires after half a minute, so repeat it until the artifacts are stored.
type DeliveryRequest struct {
	Release attest.Digest `json:"release"`
	// Names lists the artifacts. If it is empty, the call only checks that the release is
	// signed, and that neither it nor any of its files is withdrawn.
	Names []string `json:"names,omitzero"`
}

// Delivery is the reply to a [DeliveryRequest].
type Delivery struct {
	Stored   []string `json:"stored,omitzero"`   // the names that can be downloaded now
	Uploaded int64    `json:"uploaded,omitzero"` // bytes received of the artifacts that are not stored yet
	// Asked lists the rebuilders that may still supply a missing artifact. If several are
	// missing, it refers to the one whose name sorts last. It is empty while a missing
	// artifact is being uploaded.
	Asked []string `json:"asked,omitzero"`
}

// ArtifactPiece names a piece of an artifact; the first one has number 0.
type ArtifactPiece struct {
	Release attest.Digest `json:"release"`
	Name    string        `json:"name"`
	PieceOf `json:",inline"`
}

// Offer is a rebuilder process's offer to upload the outputs of a release on which it has
// voted. The reply names the next output to upload.
type Offer struct {
	Release attest.Digest `json:"release"`
	// Leaving is true if the process will no longer have the outputs when a publisher
	// requests them. The coordinators may then accept an upload in advance.
	Leaving bool `json:"leaving,omitzero"`
	// Missing names the output that the previous reply asked for, if the process does not
	// have it.
	Missing string `json:"missing,omitzero"`
}

// DeliveryAPI contains the operations that transfer the agreed artifacts from a rebuilder
// to a publisher. They share the subjects of [SubmitAPI], [StatusAPI] and [ExplainAPI].
// Clients use the methods of [Conn] and [ExplainClient] with the same names.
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

// RequestArtifacts requests artifacts of a signed release on behalf of publisher. The error
// is of [KindConflict] if the release or one of its files is withdrawn, of [KindDenied] if
// the artifacts exceed [MaxDelivery], and of [KindNotFound] if an artifact is no longer
// available from any rebuilder.
func (c *Conn) RequestArtifacts(ctx context.Context, publisher string, q DeliveryRequest) (Delivery, error) {
	r, err := c.submit(ctx, publisher, requestTimeout, SubmitRequest{Deliver: &q})
	return required(r.Delivery, err, KindInternal, "the coordinator's answer does not mention the artifacts")
}

// DownloadArtifact downloads one piece of an artifact on behalf of publisher. It checks
// only the length of the piece. The error is of [KindNotFound] if the artifact is not
// stored, or is withdrawn.
func (c *Conn) DownloadArtifact(ctx context.Context, publisher string, p ArtifactPiece) ([]byte, error) {
	r, err := c.submit(ctx, publisher, requestTimeout, SubmitRequest{Download: &p})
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

// RequestedReleases returns at most [MaxReleasesAsked] releases whose artifacts a publisher
// is waiting for. If there are none, the coordinator waits some seconds for one before it
// replies.
func (c *Conn) RequestedReleases(ctx context.Context) ([]attest.Digest, error) {
	r, err := c.statusOnce(ctx, StatusRequest{Requested: true, WaitSeconds: pollSeconds})
	return r.Requested, err
}

// OfferArtifacts sends o and returns the next output to upload, with the number of the
// piece to start at. It returns nil if this rebuilder need not upload anything now.
func (c ExplainClient) OfferArtifacts(ctx context.Context, o Offer) (*ArtifactPiece, error) {
	r, err := c.Conn.Explain(ctx, c.Rebuilder, ExplainRequest{Offer: &o})
	// The requested piece must be valid, and belong to the offered release.
	if err == nil && r.Upload != nil && (r.Upload.Release != o.Release || r.Upload.check() != nil) {
		return nil, Errorf(KindInternal, "the coordinator asks for a piece that no artifact of release %s has", o.Release.Short())
	}
	return r.Upload, err
}

// BuildFile returns the [BuildFile] that identifies the artifact in an upload.
func (p *ArtifactPiece) BuildFile() BuildFile {
	return BuildFile{Release: p.Release, Kind: FileArtifact, Name: p.Name, File: p.File}
}

// UploadArtifact uploads file, starting at the piece first, which
// [ExplainClient.OfferArtifacts] has returned. The error is of [KindDenied] if the artifact
// is no longer needed.
func (c ExplainClient) UploadArtifact(ctx context.Context, first ArtifactPiece, file io.ReaderAt) error {
	rest := io.NewSectionReader(file, int64(first.Number)*MaxPiece, first.File.Size)
	return c.uploadPieces(ctx, first.BuildFile(), first.Number, rest)
}
