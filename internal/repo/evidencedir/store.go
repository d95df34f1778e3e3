package evidencedir

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// maxConcurrent limits concurrent work, and so the number of evidence bundles in memory.
const maxConcurrent = 4

// verifiedEvidence is the result of verifying an evidence file.
type verifiedEvidence struct {
	files          []attest.Digest // all files that the evidence is about
	belowThreshold bool            // it has fewer operators than clients require
}

// store verifies the evidence in data, and writes it as the evidence of files, which are
// identified by their SHA-256. If data does not verify, store records the reason with
// [update.recordFailure], and returns nil unless the failure is temporary or ctx is done.
// Evidence with fewer operators than the newest policy requires does not replace valid
// evidence, because clients would gain nothing.
func (u *update) store(ctx context.Context, data []byte, files []attest.Digest) error {
	var found verifiedEvidence
	var encoded []byte
	// Prove runs this check, which leaves its results in encoded and found. If the check
	// needs it, Prove adds to data the proof that the decision was logged before its policy
	// ended.
	_, err := u.Prove(ctx, data, func(data []byte) (err error) {
		var f *evidencefile.File
		f, encoded, err = withShortProof(data)
		if err == nil {
			found, err = u.verify(f, files)
		}
		return err
	})
	if err != nil {
		return u.recordFailure(ctx, files, err)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	toWrite := files
	if found.belowThreshold {
		toWrite = slices.DeleteFunc(slices.Clone(files), u.hasValidEvidence)
	}
	if err := u.dir.write(encoded, toWrite, found.files); err != nil {
		return err
	}
	u.inventory.recordOperators(toWrite, found.belowThreshold)
	for _, file := range files {
		delete(u.problems, file)
		delete(u.inventory.Invalid, file)
	}
	return nil
}

// withShortProof parses the evidence in data, and returns the result and its encoding. If a
// release has a proof that it was decided before its policy ended, withShortProof keeps
// only the first policy of that proof. The trust file has the later policies, and clients
// would otherwise download them again for each package.
func withShortProof(data []byte) (*evidencefile.File, []byte, error) {
	f, err := evidencefile.Parse(data)
	if err != nil || f.Release == nil || f.Release.Proof == nil {
		return f, data, err
	}
	f.Release.Proof.Policies = f.Release.Proof.Policies[:1]
	data, err = f.Release.Encode()
	return f, data, err
}

// verify verifies f with the newest policy. It also checks that f is about all of files,
// and belongs to a suite whose decisions count in this directory.
func (u *update) verify(f *evidencefile.File, files []attest.Digest) (verifiedEvidence, error) {
	var found verifiedEvidence
	var suite string
	switch {
	case f.Index != nil:
		r, err := evidence.VerifyIndex(f.Index, u.newest)
		if err != nil {
			return verifiedEvidence{}, err
		}
		suite = r.Request.Suite
		found.files = append(found.files, r.Request.File.SHA256)
	case f.Release != nil:
		r, err := u.batch.Verify(f.Release)
		if err != nil {
			return verifiedEvidence{}, err
		}
		suite = r.Request.Suite
		found.belowThreshold = len(r.Operators) < evidencelayout.RequiredOperators(&u.chain.Newest().Policy, u.dir.suite, suite)
		for _, a := range r.Decision.Files() {
			found.files = append(found.files, a.SHA256)
		}
	}
	if slices.ContainsFunc(files, func(file attest.Digest) bool { return !slices.Contains(found.files, file) }) {
		return verifiedEvidence{}, fmt.Errorf("%w: it is about other files", evidence.ErrNotVerified)
	}
	if !slices.Contains(u.suites(""), suite) {
		return verifiedEvidence{}, fmt.Errorf("%w: it belongs to suite %s, whose decisions do not count here", evidence.ErrNotVerified, suite)
	}
	return found, nil
}

// forEachConcurrently calls do for each of items, with at most maxConcurrent calls at a
// time. It stops at the first error, and reports its progress under the given label.
func forEachConcurrently[T any](ctx context.Context, u *update, label string, items []T, do func(context.Context, T) error) error {
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrent)
	for i, item := range items {
		if groupCtx.Err() != nil {
			break
		}
		u.reportProgress(label, i, len(items))
		group.Go(func() error { return do(groupCtx, item) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}
