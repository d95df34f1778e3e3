package remote

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// ErrChanged means that another job (another run of a publishing command) has changed the
// host since the download. The caller should download the repository again, and repeat its
// changes there.
var ErrChanged = errors.New("another job has changed the remote")

// errMoved means that a write had no effect and can be repeated, usually because another
// commit has reached the branch first.
var errMoved = errors.New("the branch has moved")

// maxAttempts is how often a write is tried while the branch keeps moving.
const maxAttempts = 10

// A host stores the files of a package repository. It is a bucket or a Git branch.
//
// A bucket's methods read its current state. A branch's methods read the last commit that
// it has fetched or pushed. A write to a branch is atomic. If it returns errMoved, the
// branch has fetched the new commit, so the caller can repeat its checks and the write.
type host interface {
	// list returns the host's files, except for the files in hidden directories and a file
	// that probe has left behind. All names have passed checkName.
	list(ctx context.Context) (listing, error)
	// get copies the named files into the directory dir. It skips the files that the host lacks.
	get(ctx context.Context, names []string, dir string) error
	// apply uploads c.files, overwriting existing files, and then deletes c.deleted.
	apply(ctx context.Context, c change) error
	// probe writes to the host without changing any file that clients get.
	probe(ctx context.Context) error
}

// A listing maps the names of a host's files to the IDs of their Git blobs. For a bucket, the IDs are empty.
type listing map[string]string

// A change is one write to a host.
type change struct {
	subject string            // the commit message, if the host is a branch
	files   map[string]string // the absolute local path of each file to upload, by its name on the host
	deleted []string
}

// newHost returns the host at an address. The host keeps its working files in the directory work.
func newHost(a Address, work string) (host, error) {
	if a.IsBranch() {
		return newBranch(a, work)
	}
	return newBucket(a, work)
}

// changedf returns an error that matches [ErrChanged].
func changedf(format string, args ...any) error {
	return failure.Mark(fmt.Errorf(format, args...), ErrChanged)
}

// repeatIfMoved calls write until it returns something other than errMoved. After
// maxAttempts calls, it gives up with an error that matches [ErrChanged].
func (c *Copy) repeatIfMoved(write func() error) error {
	for range maxAttempts {
		if err := write(); !errors.Is(err, errMoved) {
			return err
		}
	}
	return changedf("other jobs have pushed to %s during each of %d attempts", c.address, maxAttempts)
}
