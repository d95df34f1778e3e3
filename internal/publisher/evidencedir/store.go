package evidencedir

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
)

// atOnce bounds the evidence that is in memory at one time.
const atOnce = 4

// store writes the evidence of some files if it verifies, and else records why not.
func (u *update) store(ctx context.Context, data []byte, files []attest.Digest) error {
	var about []attest.Digest
	var verified []byte
	_, err := u.Prove(ctx, data, func(data []byte) (err error) {
		var f *evidencefile.File
		if f, verified, err = withShortProof(data); err == nil {
			about, err = u.verify(f, files)
		}
		return err
	})
	if err != nil {
		return u.giveUp(ctx, files, err)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if err := u.dir.write(verified, files, about); err != nil {
		return err
	}
	for _, file := range files {
		delete(u.problems, file)
		delete(u.inventory.Invalid, file)
	}
	return nil
}

// withShortProof parses evidence, and drops the later policies from the proof of a release. The trust
// file has them, and clients would download and read them again for each package.
func withShortProof(data []byte) (*evidencefile.File, []byte, error) {
	f, err := evidencefile.Parse(data)
	if err != nil || f.Release == nil || f.Release.Proof == nil {
		return f, data, err
	}
	f.Release.Proof.Policies = f.Release.Proof.Policies[:1]
	data, err = f.Release.Encode()
	return f, data, err
}

// verify verifies with the newest policy that evidence is about some files. It returns all that it is about.
func (u *update) verify(f *evidencefile.File, files []attest.Digest) (about []attest.Digest, _ error) {
	var suite string
	switch {
	case f.Index != nil:
		r, err := evidence.VerifyIndex(f.Index, u.newest)
		if err != nil {
			return nil, err
		}
		suite = r.Request.Suite
		about = append(about, r.Request.File.SHA256)
	case f.Release != nil:
		r, err := u.batch.Verify(f.Release)
		if err != nil {
			return nil, err
		}
		suite = r.Request.Suite
		for _, a := range r.Decision.Files() {
			about = append(about, a.SHA256)
		}
	}
	if slices.ContainsFunc(files, func(file attest.Digest) bool { return !slices.Contains(about, file) }) {
		return nil, fmt.Errorf("%w: it is about other files", evidence.ErrNotVerified)
	}
	if !slices.Contains(u.suites(""), suite) {
		return nil, fmt.Errorf("%w: it is of suite %s, whose decisions do not count here", evidence.ErrNotVerified, suite)
	}
	return about, nil
}

// each calls do for several items at once, until the first error, and shows how far it is.
func each[T any](ctx context.Context, u *update, what string, items []T, do func(context.Context, T) error) error {
	all, within := errgroup.WithContext(ctx)
	all.SetLimit(atOnce)
	for i, item := range items {
		if within.Err() != nil {
			break
		}
		u.count(what, i, len(items))
		all.Go(func() error { return do(within, item) })
	}
	if err := all.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}
