package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

// errAlarm is wrapped by errors about something that an honest log never shows. They need a
// person's attention.
var errAlarm = errors.New("alarm")

func alarm(format string, args ...any) error {
	return fmt.Errorf("%w: %w", errAlarm, fmt.Errorf(format, args...))
}

// reportInvalidEntry logs and counts an entry that an honest log would not contain. It
// returns nil so that reading continues, because other readers of the log reject such an
// entry too.
func (a *Agent) reportInvalidEntry(ctx context.Context, format string, args ...any) error {
	a.metrics.alarms.Inc()
	a.Log.ErrorContext(ctx, "log entry is invalid, ignoring it", slog.Any("reason", fmt.Errorf(format, args...)))
	return nil
}

// logReader follows the log for an agent (the rebuilder's process), which looks for
// decisions that omit its statements, and for its own complaints about them. It handles
// entries as they arrive, and verifies them once it has read as many as a checkpoint (the
// log's signed size and root hash) covers. Only then does it store its position on disk, in
// the spool, so that unverified entries are read again after a restart.
type logReader struct {
	agent *Agent
	// position is the last verified position.
	position   logPosition
	tree       translog.Range      // the tree of all entries read so far
	next       translog.Checkpoint // the checkpoint to verify tree against; its size is zero if there is none
	lastStored translog.Checkpoint // the checkpoint that was last stored in the spool
}

// watchLog follows the log until an error occurs. It continues at the stored position, or
// starts at the newest entry if there is none.
func (a *Agent) watchLog(ctx context.Context) error {
	// Send the stored checkpoint in the background, and stop that on return.
	defer a.sendCheckpoint(ctx)()
	err := func() error {
		r, err := a.resumeLogReader(ctx)
		for err == nil {
			err = r.poll(ctx)
		}
		return err
	}()
	if errors.Is(err, errAlarm) {
		a.metrics.alarms.Inc()
		a.Log.ErrorContext(ctx, "the log is inconsistent", slog.Any("reason", err))
	}
	return err
}

// resumeLogReader returns a reader at the stored position, or at the newest entry if none
// is stored.
func (a *Agent) resumeLogReader(ctx context.Context) (*logReader, error) {
	stored, err := a.Spool.logPosition()
	if errors.Is(err, fs.ErrNotExist) {
		return a.startLogReader(ctx)
	}
	if err != nil {
		return nil, err
	}
	a.metrics.read.Set(float64(stored.Size))
	r := &logReader{agent: a, position: stored}
	r.tree, err = resumeRange(stored.Size, stored.Edge)
	return r, err
}

// startLogReader returns a reader that starts at the newest entry. It is for a new agent,
// or one whose stored position was removed, and skips the earlier decisions.
func (a *Agent) startLogReader(ctx context.Context) (*logReader, error) {
	reply, err := a.Bus.ReadLog(ctx, bus.LogRequest{Newest: true})
	if err != nil {
		return nil, fmt.Errorf("asking for the newest log entry: %w", err)
	}
	r := &logReader{agent: a, position: logPosition{Origin: a.Trust.Newest().Log.Origin}}
	if len(reply.Entries) > 0 {
		if r.tree, err = resumeRange(reply.Entries[0].Index, reply.Edge); err != nil {
			return nil, err
		}
	}
	if err := r.handleReply(ctx, reply); err != nil {
		return nil, err
	}
	a.Log.InfoContext(ctx, "started reading the log", slog.String("log", r.position.Origin), slog.Int64("entry", r.tree.Size()))
	return r, nil
}

// resumeRange restores a Merkle tree of size entries from edge, the subtree hashes that are
// needed to append further entries.
func resumeRange(size int64, edge []attest.Digest) (translog.Range, error) {
	hashes := make([]tlog.Hash, len(edge))
	for i, h := range edge {
		hashes[i] = tlog.Hash(h)
	}
	return translog.ResumeRange(size, hashes)
}

// poll waits for further entries, and handles them.
func (r *logReader) poll(ctx context.Context) error {
	asked := time.Now()
	reply, err := r.agent.Bus.ReadLog(ctx, bus.LogRequest{From: r.tree.Size(), WaitSeconds: bus.MaxLogWait})
	if err != nil {
		return fmt.Errorf("asking for log entries from %d on: %w", r.tree.Size(), err)
	}
	if err := r.handleReply(ctx, reply); err != nil {
		return err
	}
	if len(reply.Entries) == 0 && time.Since(asked) < firstPause {
		return retry.Sleep(ctx, firstPause) // avoid a busy loop if the coordinator responds without waiting
	}
	return nil
}

// handleReply verifies the checkpoint in reply, handles its entries and advances the
// reader. If the checkpoint has a new origin, it resets the reader to the start of that log
// instead.
func (r *logReader) handleReply(ctx context.Context, reply bus.LogReply) error {
	if len(reply.Checkpoint) == 0 {
		if r.tree.Size() > 0 || len(reply.Entries) > 0 {
			return alarm("log without checkpoint, of which %d entries were read; was the database restored from a backup?", r.position.Size)
		}
		return nil
	}
	newest, err := r.verifyCheckpoint(ctx, reply.Checkpoint)
	if err != nil {
		return err
	}
	if newest.Origin != r.position.Origin {
		// Only admins can name another log, in a policy.
		r.agent.Log.WarnContext(ctx, "the policy names another log, reading it from its first entry", slog.String("before", r.position.Origin), slog.String("log", newest.Origin))
		r.position = logPosition{Origin: newest.Origin}
		r.tree = translog.Range{}
		r.next = translog.Checkpoint{}
		return nil
	}
	if newest.Size < r.tree.Size() {
		return alarm("log has shrunk from %d entries to %d; was the database restored from a backup?", r.tree.Size(), newest.Size)
	}
	// Keep an earlier checkpoint as the target until the tree has reached it, even if the
	// log has grown since.
	if r.next.Size == 0 {
		r.next = newest
	}
	if err := r.verifyProgress(newest); err != nil { // the tree may already have the checkpoint's size
		return err
	}
	for _, e := range reply.Entries {
		if e.Index != r.tree.Size() || e.Index >= newest.Size {
			return alarm("received entry %d, expected entry %d of %d", e.Index, r.tree.Size(), newest.Size)
		}
		if err := r.agent.handleEntry(ctx, e); err != nil {
			return fmt.Errorf("log entry %d: %w", e.Index, err)
		}
		if err := r.tree.Append(translog.LeafHash(e.Leaf)); err != nil {
			return err
		}
		if err := r.verifyProgress(newest); err != nil {
			return err
		}
	}
	// Store the checkpoint only once the entries have been verified up to its size.
	if r.position.Size != newest.Size || r.lastStored == newest {
		return nil
	}
	r.lastStored = newest
	return r.agent.Spool.putCheckpoint(reply.Checkpoint)
}

// verifyCheckpoint verifies the signed checkpoint note under the newest policy. If that
// fails, it fetches newer policies and tries once more.
func (r *logReader) verifyCheckpoint(ctx context.Context, note []byte) (translog.Checkpoint, error) {
	// verify checks the log's signature and, if the policy has witnesses, their
	// cosignatures.
	verify := func() (translog.Checkpoint, error) {
		p := r.agent.Trust.Newest()
		c, err := translog.OpenCheckpoint(note, p.Log.Key)
		if err == nil && !p.Witnesses.IsZero() {
			_, _, err = translog.WitnessesOf(p.Witnesses).Time(note)
		}
		return c, err
	}
	c, err := verify()
	if err == nil {
		return c, nil
	}
	if err := r.agent.refreshPolicies(ctx); err != nil {
		return c, err
	}
	return verify()
}

// verifyProgress verifies the entries that were read, once the tree has reached the size
// of its target checkpoint, r.next. Until then it does nothing.
//
// It compares the tree's root with the target's, and stores the position. newest, the
// checkpoint of the current reply, then becomes the target. If the tree already has the
// size of newest, that root is compared too, and no target remains.
func (r *logReader) verifyProgress(newest translog.Checkpoint) error {
	if r.tree.Size() != r.next.Size {
		return nil
	}
	if r.tree.Root() != r.next.Root {
		return alarm("checkpoint of size %d does not match the entries that were served; save it and show it to the admins", r.next.Size)
	}
	r.next = newest
	if newest.Size == r.tree.Size() {
		r.next = translog.Checkpoint{}
		if newest.Root != r.tree.Root() {
			return alarm("two checkpoints of size %d are signed over different entries; save them and show them to the admins", newest.Size)
		}
	}
	// This position is already stored. An empty log's position may not be.
	if r.position.Size == r.tree.Size() && r.position.Size > 0 {
		return nil
	}
	r.position = logPosition{Origin: r.position.Origin, Size: r.tree.Size()}
	for _, h := range r.tree.Edges() {
		r.position.Edge = append(r.position.Edge, attest.Digest(h))
	}
	r.agent.metrics.read.Set(float64(r.position.Size))
	return r.agent.Spool.putLogPosition(r.position)
}

// handleEntry handles one log entry. An agent is interested only in decisions and in
// records of complaints.
func (a *Agent) handleEntry(ctx context.Context, e translog.Entry) error {
	body, err := translog.BodyOf(e.Leaf)
	if err != nil {
		return nil //nolint:nilerr // not a reprosign leaf; auditing it is not the agent's job
	}
	if e.Envelope == nil || translog.BodyDigest(e.Envelope) != body {
		return alarm("statement %s is missing, or a different one was served", body.Short())
	}
	switch attest.PredicateType(e.Envelope.Payload) {
	case attest.DecisionType:
		return a.handleDecision(ctx, e.Envelope)
	case attest.RecordType:
		return a.handleRecord(e)
	}
	return nil
}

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
