package installcheck

import (
	"context"
	"errors"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// quietFor is how long downloads may take before the user is told of them.
const quietFor = 10 * time.Second

// download returns one file of the repository.
func (r *repository) download(ctx context.Context, mirror Mirror, what, path string, limit int64) ([]byte, error) {
	var data []byte
	var err error
	r.fetch(ctx, mirror, what, []string{path}, limit, func(_ string, got []byte, failed error) {
		data = got
		err = failed
	})
	return data, err
}

// fetch is [Mirror.Fetch] with errors that say what a file is for.
func (r *repository) fetch(ctx context.Context, mirror Mirror, what string, paths []string, limit int64, each func(string, []byte, error)) {
	if len(paths) == 0 {
		return
	}
	slow := time.AfterFunc(quietFor, func() { r.machine.Waiting("downloading evidence from " + r.Location) })
	defer slow.Stop()
	mirror.Fetch(ctx, paths, limit, func(path string, data []byte, err error) {
		switch {
		case errors.Is(err, ErrMissing):
			err = failure.Newf(failure.Unverified, "%s is %w", what, ErrMissing)
		case errors.Is(err, ErrTooLarge):
			err = failure.Newf(failure.Unverified, "%s is too large: it has more than %d MiB", what, limit>>20)
		case err != nil:
			err = failure.Advise(failure.Newf(failure.Unavailable, "%s is unavailable: %w", what, err), "retry when this machine can reach the repository")
		}
		each(path, data, err)
	})
}
