package repohook

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/publisher"
)

// lock waits until no other hook holds the file. The kernel frees the lock of a hook that is
// killed. unlock deletes the file, so that a refusal leaves nothing behind.
func (h *Hook) lock(ctx context.Context, path string) (unlock func() error, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, h.Timeout, publisher.Pendingf("%w and holds %s", ErrBusy, path))
	defer cancel()
	f, err := durable.Lock(ctx, path, fileMode, func() { h.Warn("waiting for another hook, which holds %s", path) })
	if errors.Is(err, durable.ErrInUse) {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("locking the repository: %w", err)
	}
	return func() error { return errors.Join(os.Remove(path), f.Close()) }, nil
}
