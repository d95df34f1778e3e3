package installcheck

import (
	"context"
	"errors"
	"time"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
)

// quietFor is how long downloads may take before the user is told of them.
const quietFor = 10 * time.Second

// maxDownload is in bytes. Each parser has its own limit too.
const maxDownload = max(evidence.MaxBundle, evidence.MaxTrust, repoevidence.MaxNotices)

// download is a file of the repository, with its content or the reason why there is none.
type download struct {
	what, path string

	data []byte
	err  error
}

// download gets a few files at once, because each call of a mirror starts programs.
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

// fetch is [Mirror.Fetch], and tells the user if that takes long.
func (r *repository) fetch(ctx context.Context, mirror Mirror, paths []string, each func(string, []byte, error)) {
	if len(paths) == 0 {
		return
	}
	slow := time.AfterFunc(quietFor, func() { r.machine.Waiting("downloading evidence from " + r.Location) })
	defer slow.Stop()
	mirror.Fetch(ctx, paths, maxDownload, each)
}

// explainFetch adds to an error of a mirror what the file is for. It returns nil for nil.
func explainFetch(what string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrMissing):
		return failure.Newf(failure.Unverified, "%s is %w", what, ErrMissing)
	case errors.Is(err, ErrTooLarge):
		return failure.Newf(failure.Unverified, "%s is too large: it has more than %d MiB", what, maxDownload>>20)
	}
	return failure.Advise(failure.Newf(failure.Unavailable, "%s is unavailable: %w", what, err), "retry when this machine can reach the repository")
}
