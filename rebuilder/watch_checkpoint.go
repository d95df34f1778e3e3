package rebuilder

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/bus"
)

// checkpointFile holds the newest checkpoint (the log's signed size and root hash) that the
// rebuilder has verified against the log's entries. It is in the spool, the rebuilder's
// directory of state.
const checkpointFile = "checkpoint.txt"

func (s *Spool) putCheckpoint(note []byte) error {
	if err := durable.Replace(filepath.Join(s.dir, checkpointFile), note, fileMode); err != nil {
		return fmt.Errorf("storing the log's checkpoint in the spool: %w", err)
	}
	return nil
}

// sendCheckpoint sends the stored checkpoint, if there is one, to the coordinator, as part
// of a health request. If the whole installation was replaced by an old copy, only a
// checkpoint from an outside party can reveal that. sendCheckpoint works in the background,
// and retries while no coordinator is available, until stop is called.
func (a *Agent) sendCheckpoint(ctx context.Context) (stop func()) {
	note, err := os.ReadFile(filepath.Join(a.Spool.dir, checkpointFile))
	if err != nil { // nothing else depends on the file
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var sender sync.WaitGroup
	sender.Go(func() {
		for pauses := a.resubscribe; ; {
			_, err := a.Bus.Health(ctx, bus.HealthRequest{Checkpoint: note})
			if bus.KindOf(err) != bus.KindUnavailable || pauses.Wait(ctx) != nil {
				return
			}
		}
	})
	return func() {
		cancel()
		sender.Wait()
	}
}
