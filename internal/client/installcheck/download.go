package installcheck

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// maxDownload limits the size of a downloaded file, in bytes. Each parser also has its own limit.
const maxDownload = max(evidence.MaxBundle, evidence.MaxTrust, evidencelayout.MaxNotices)

// download is a file to fetch from the repository, and the result of fetching it. what
// describes the file in error messages.
type download struct {
	what, path string

	data []byte
	err  error
}

// download fetches files and sets their data and err. It uses a single call of the mirror,
// because each call may start the package manager's download programs.
func (r *repository) download(ctx context.Context, mirror Mirror, files ...*download) {
	var paths []string
	byPath := map[string]*download{}
	for _, f := range files {
		paths = append(paths, f.path)
		byPath[f.path] = f
	}
	r.fetch(ctx, mirror, paths, func(path string, data []byte, err error) {
		f := byPath[path]
		f.data = data
		f.err = explainFetch(f.what, err)
	})
}

// fetch calls [Mirror.Fetch], and tells the user if the download is slow.
func (r *repository) fetch(ctx context.Context, mirror Mirror, paths []string, each func(string, []byte, error)) {
	if len(paths) == 0 {
		return
	}
	slow := time.AfterFunc(longWait, func() { r.machine.Waiting("downloading evidence from " + r.Location) })
	defer slow.Stop()
	mirror.Fetch(ctx, paths, maxDownload, each)
}

// explainFetch returns the error to report for a failed download of the file that what
// describes, or nil if err is nil. A missing or oversized file counts as a failed
// verification. Any other error, except a disk fault, counts as an unavailable server.
func explainFetch(what string, err error) error {
	switch {
	case err == nil:
		return nil
	case IsDiskFault(err):
		return fmt.Errorf("downloading %s: %w", what, err)
	case errors.Is(err, ErrMissing):
		return failure.Newf(failure.Unverified, "%s is %w", what, ErrMissing)
	case errors.Is(err, ErrTooLarge):
		return failure.Newf(failure.Unverified, "%s is too large: it has more than %d MiB", what, maxDownload>>20)
	}
	return failure.Advise(failure.Newf(failure.Unavailable, "%s is unavailable: %w", what, err), "retry when this machine can reach the repository")
}
