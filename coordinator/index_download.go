package coordinator

import (
	"context"
	"errors"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// DownloadIndexPiece returns a piece of a signed index file, or of one of its package
// lists. Files are transferred in pieces, because a message has a limited size. publisher
// must be allowed to publish that index.
func (c api) DownloadIndexPiece(ctx context.Context, publisher string, p bus.IndexPiece) ([]byte, *bus.Error) {
	err := c.checkIndexDownload(ctx, publisher, p)
	if errors.Is(err, ErrNotFound) {
		err = bus.Errorf(bus.KindNotFound, "the index of request %s is not signed, or a later index has replaced it", p.Request.Short())
	}
	if err != nil {
		return nil, c.publisherBusError(ctx, publisher, err)
	}
	return c.DownloadPiece(ctx, p.PieceOf)
}

// checkIndexDownload returns an error unless publisher may publish the index, and p.File is
// the signed index file or a list that it names. The request's own file list cannot be
// trusted for this: it can name any stored file, including the sources of other publishers.
func (c *Coordinator) checkIndexDownload(ctx context.Context, publisher string, p bus.IndexPiece) error {
	request, err := c.signedIndexRequest(ctx, p.Request)
	if err != nil {
		return err
	}
	_, rules, err := c.trust.Newest().AdmitIndex(publisher, request.Suite, request.Index)
	if err != nil {
		return denial(err)
	}
	index := bus.RepositoryFile{SHA256: request.File.SHA256, Size: request.File.Size}
	if p.File == index {
		return nil
	}
	format, err := indexformat.Lookup(rules.Format)
	if err != nil {
		return err
	}
	lists, err := c.listsOf(ctx, format, index)
	if err != nil {
		return err
	}
	isRequested := func(list repoindex.File) bool { return list.SHA256 == p.File.SHA256 && list.Size == p.File.Size }
	if !slices.ContainsFunc(lists, isRequested) {
		return bus.Errorf(bus.KindDenied, "file %s does not belong to index %s of %s", p.File.SHA256.Short(), request.Index, request.Suite)
	}
	return nil
}

// signedIndexRequest returns the index request with the given digest. It returns
// [ErrNotFound] unless that index is signed.
func (c *Coordinator) signedIndexRequest(ctx context.Context, digest attest.Digest) (attest.IndexRequest, error) {
	data, err := c.store.IndexEvidence(ctx, digest)
	if err != nil {
		return attest.IndexRequest{}, err
	}
	bundle, err := evidence.ParseIndex(data)
	if err != nil {
		return attest.IndexRequest{}, err
	}
	return attest.ParseIndexRequest(bundle.Request.Payload)
}

// listsOf returns the package lists that a stored index file names. It returns nil if the
// format has the packages in the index file itself.
func (c *Coordinator) listsOf(ctx context.Context, format *indexformat.Format, index bus.RepositoryFile) ([]repoindex.File, error) {
	if format.SelfContained {
		return nil, nil
	}
	text, err := readUploaded(ctx, c.store, index)
	if err != nil {
		return nil, err
	}
	parsed, err := indexfile.Parse(format, text)
	if err != nil {
		return nil, err
	}
	return parsed.Lists, nil
}
