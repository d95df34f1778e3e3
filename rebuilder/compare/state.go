package compare

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/bus"
)

// saveState writes the comparison that the coordinators assigned to this worker to the
// state file, if one is configured, so that the worker can resume it after a restart. It
// only logs a failure, because the comparison can run without the file.
func (w *Worker) saveState(ctx context.Context, c *bus.Comparison) {
	if w.StateFile == "" {
		return
	}
	data, err := json.Marshal(c)
	if err == nil {
		err = durable.Replace(w.StateFile, data, 0o600)
	}
	if err != nil {
		w.Log.WarnContext(ctx, "storing the comparison in progress failed; a restart would delay it", slog.Any("reason", err))
	}
}

// loadState returns the comparison in the state file, or nil. It ignores a file older than
// [MaxTimeout], so that a comparison that crashes the rebuilder is not repeated forever.
func (w *Worker) loadState() *bus.Comparison {
	if info, err := os.Stat(w.StateFile); err != nil || time.Since(info.ModTime()) > MaxTimeout {
		return nil
	}
	var c bus.Comparison
	if data, err := os.ReadFile(w.StateFile); err != nil || json.Unmarshal(data, &c) != nil {
		return nil
	}
	return &c
}

// removeState removes the state file, if there is one.
func (w *Worker) removeState() error {
	if err := os.Remove(w.StateFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
