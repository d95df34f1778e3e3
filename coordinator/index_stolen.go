package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/verdict"
)

// callIndexUnlessStolen sends an index request to the signer through call, unless the index
// lists a package whose quorum needed a stolen key. In that case it requests only the
// signer's verdict, and adds those packages to the verdict as refused.
//
// The signer refuses such packages too. But it does not recognize the same bytes under
// another name.
func (c *Coordinator) callIndexUnlessStolen(ctx context.Context, request *attest.Envelope, call func(context.Context, *attest.Envelope) (bus.SignReply, error)) (bus.SignReply, error) {
	stolen, err := c.stolenPackages(ctx, request)
	if err != nil {
		return bus.SignReply{}, err
	}
	if len(stolen) == 0 {
		return c.callIndex(ctx, request, call)
	}
	reply, err := c.callIndex(ctx, request, c.signer.CheckIndex)
	if err != nil {
		return bus.SignReply{}, err
	}
	if reply.Index == nil {
		return bus.SignReply{}, errNoVerdict
	}
	judged := verdict.Parse(&reply.Index.Verdict)
	stolen.RefuseIn(judged)
	return bus.SignReply{Index: &bus.IndexAnswer{Verdict: judged.Message()}}, nil
}

// checkNotStolen returns a denial if the decided index lists a package whose quorum needed
// a key that has since been declared stolen.
func (c *Coordinator) checkNotStolen(ctx context.Context, request *attest.Envelope) error {
	stolen, err := c.stolenPackages(ctx, request)
	if err != nil {
		return err
	}
	if err := stolen.CheckDecided(); err != nil {
		return denial(err)
	}
	return nil
}

// stolenPackages returns the packages of a requested index whose quorum needed a stolen
// key, keyed by path. It leaves out packages that other keys have confirmed in the index's
// suite, or in a suite whose releases the index also accepts.
func (c *Coordinator) stolenPackages(ctx context.Context, envelope *attest.Envelope) (blocked.StolenPackages, error) {
	// Wait until the newest policy is in the published log. Until then, decisions from
	// before that policy may be unpublished too, and their files would be missed.
	if err := c.checkSignerIsInformed(ctx); err != nil {
		return nil, err
	}
	newest := c.trust.Newest()
	files, err := c.reader.StolenFiles(ctx, newest.Serial)
	if err != nil || len(files) == 0 {
		return nil, err
	}
	request, err := attest.ParseIndexRequest(envelope.Payload)
	if err != nil {
		return nil, err
	}
	_, rules, err := newest.AdmitIndex(request.Publisher, request.Suite, request.Index)
	if err != nil {
		return nil, denial(fmt.Errorf("policy %d: %w", newest.Serial, err))
	}
	countsForIndex := func(suite string) bool { return suite == request.Suite || slices.Contains(rules.Also, suite) }
	// causes holds the files that this index must not list, by digest.
	causes := map[attest.Digest]blocked.Theft{}
	for _, f := range files {
		if !slices.ContainsFunc(f.ConfirmedIn, countsForIndex) {
			causes[f.SHA256] = f.Cause
		}
	}
	stolen := blocked.StolenPackages{}
	err = readPackages(ctx, c.store, rules, request.File, func(e repoindex.Entry) error {
		if cause, found := causes[e.SHA256]; found {
			stolen[e.File] = cause
		}
		return ctx.Err()
	})
	return stolen, err
}

// readPackages calls visit for each package in the lists of an uploaded index. It returns an
// error of kind [bus.KindDenied] if the index is invalid.
func readPackages(ctx context.Context, store Store, rules *policy.Index, file attest.IndexFile, visit func(repoindex.Entry) error) error {
	index, err := parseUploadedIndex(ctx, store, rules, file)
	if err != nil {
		return err
	}
	return readUploadedLists(ctx, store, rules, index, visit)
}

func parseUploadedIndex(ctx context.Context, store Store, rules *policy.Index, file attest.IndexFile) (*indexfile.Index, error) {
	format, err := indexformat.Lookup(rules.Format)
	if err != nil {
		return nil, denial(err)
	}
	if file.Size > format.MaxSize {
		return nil, bus.Errorf(bus.KindDenied, "the index file has %d bytes, at most %d allowed", file.Size, format.MaxSize)
	}
	content, err := readUploaded(ctx, store, bus.RepositoryFile{SHA256: file.SHA256, Size: file.Size})
	if err != nil {
		return nil, err
	}
	index, err := indexfile.Parse(format, content)
	if err != nil {
		return nil, denial(err)
	}
	return index, nil
}

// readUploadedLists calls visit for each package in the lists of index, skipping missing
// lists that rules make optional. It returns database and context errors unchanged, and any
// other error with the kind [bus.KindDenied].
func readUploadedLists(ctx context.Context, store Store, rules *policy.Index, index *indexfile.Index, visit func(repoindex.Entry) error) error {
	var failed atomic.Pointer[error] // a database error, which must lead to a retry and not to a refusal
	err := index.ReadDistinct(func(f repoindex.File) (io.ReadCloser, error) {
		list, err := readUploaded(ctx, store, bus.RepositoryFile{SHA256: f.SHA256, Size: f.Size})
		if errors.Is(err, ErrNotFound) {
			return nil, fmt.Errorf("%w: %w", repoindex.ErrMissing, err)
		}
		if err != nil {
			failed.Store(&err)
		}
		return io.NopCloser(bytes.NewReader(list)), err
	}, rules.MayMiss, visit)
	switch {
	case failed.Load() != nil:
		return *failed.Load()
	case err == nil || ctx.Err() != nil:
		return ctx.Err()
	}
	return denial(err)
}

// readUploaded returns the content of an uploaded file, or [ErrNotFound] if a piece of it
// is not stored.
func readUploaded(ctx context.Context, store Store, file bus.RepositoryFile) ([]byte, error) {
	var data []byte
	for number := range file.Pieces() {
		piece, err := store.Piece(ctx, bus.PieceOf{File: file, Number: number})
		if err != nil {
			return nil, err
		}
		data = append(data, piece...)
	}
	return data, nil
}
