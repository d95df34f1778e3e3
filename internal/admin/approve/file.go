package approve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/lookalike"
	"github.com/reprosign/reprosign/internal/publisher"
)

// file is an open local copy of the file to approve or sign. opened is its status at the
// time it was opened.
type file struct {
	*os.File

	path   string
	opened fs.FileInfo
}

func openFile(path string) (*file, error) {
	f, err := userfile.Open(path)
	if err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &file{f, path, info}, nil
}

// inspection is a check of a file's content. Those in package lookalike refuse a file whose
// signature a client could mistake for that of an index or a Git object.
type inspection func(ctx context.Context, r io.ReaderAt, size int64) error

// hash returns the digests of the file, and its SHA-512 state: the unfinished hash from
// which the signer computes a signature without having the file. If inspect is not nil, it
// runs during the same pass over the file. hash fails if the file's size or modification
// time has changed since it was opened.
func (f *file) hash(ctx context.Context, name string, inspect inspection, progress publisher.Progress) (attest.Artifact, attest.State, error) {
	defer progress.Idle()
	size := f.opened.Size()
	a, state, err := hashOnce(ctx, f, size, name, inspect, func(done int64) { progress.Transfer("reading "+f.path, done, size) })
	if refusal, refused := errors.AsType[*lookalike.Error](err); refused {
		// Replace the error's own advice, which is meant for rebuilt files.
		advice := "approve a tag with --tag, and have an index signed with reprosign index sign; put any other such file into a tar archive"
		if errors.Is(err, lookalike.ErrRepomd) {
			advice = "have reprosign publish write the index, and have it signed (docs/guides/rpm.md#publish)"
		}
		return a, nil, failure.Advise(failure.Newf(failure.Refused, "%s cannot be approved as a file: %s", f.path, refusal.Reason), "%s", advice)
	}
	if err != nil {
		return a, nil, fmt.Errorf("reading %s: %w", f.path, err)
	}
	return a, state, f.checkUnchanged(f.Stat())
}

// checkUnchanged takes the results of a Stat call. It returns an error if the call failed,
// or if the file's identity, size or modification time has changed since it was opened.
func (f *file) checkUnchanged(now fs.FileInfo, err error) error {
	if err != nil {
		return err
	}
	if !os.SameFile(f.opened, now) || now.Size() != f.opened.Size() || !now.ModTime().Equal(f.opened.ModTime()) {
		return failure.Advise(fmt.Errorf("%s changed while the command ran; nothing was written", f.path), "run the command again when the file is complete")
	}
	return nil
}

// compare checks that f is the file that a approves, and returns its SHA-512 state.
func (f *file) compare(ctx context.Context, a *Approval, inspect inspection, progress publisher.Progress) (attest.State, error) {
	differs := func(what string, own, approved any) error {
		return failure.Advise(failure.Newf(failure.Refused, "%s differs from the approved %s: its %s is %v, the approval has %v", f.path, a.Subject(), what, own, approved),
			"nothing was signed; check that you have the right file, and ask the first approver why the copies differ")
	}
	if size := f.opened.Size(); size != a.Size { // check this first, since hashing may take minutes
		return nil, differs("size in bytes", size, a.Size)
	}
	own, state, err := f.hash(ctx, a.Name, inspect, progress)
	switch {
	case err != nil:
		return nil, err
	case own.SHA256 != a.SHA256:
		return nil, differs("SHA-256", own.SHA256, a.SHA256)
	case own.SHA512 != a.SHA512:
		return nil, differs("SHA-512", own.SHA512, a.SHA512)
	}
	return state, nil
}
