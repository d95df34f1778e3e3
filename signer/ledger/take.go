package ledger

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// prepare writes the head of a new file, and gets the policies before the pinned one while
// the log has not reached it: they show that the log's first entries belong to its chain.
func (l *Ledger) prepare(ctx context.Context) error {
	if l.head.Form == 0 {
		l.head = head{Form: fileForm, Pinned: l.pinned.Digest}
		if err := l.breakOn(l.file.write(line{Head: &l.head})); err != nil {
			return err
		}
	}
	if l.pinned.Previous.IsZero() || l.follower.Size() > 0 && l.follower.Pending() == nil {
		return nil
	}
	all, err := l.reader.Policies(ctx)
	if err != nil {
		return fmt.Errorf("asking for the policies before the pinned one: %w", err)
	}
	if err = l.follower.Chain().Trace(policy.Among(all)); err != nil {
		err = advised(err)
		l.halt(err)
	}
	return err
}

// restart begins with the first entry again. The policies stay known.
func (l *Ledger) restart() error {
	l.begin(l.follower.Chain())
	l.head = head{}
	l.note = nil
	l.seen = 0
	return l.breakOn(l.file.empty())
}

// served is one answer of the reader.
type served struct {
	from    int64
	note    []byte
	entries []translog.Entry
}

func (l *Ledger) ask(ctx context.Context, from int64, wait time.Duration) (*served, error) {
	note, entries, err := l.reader.Read(ctx, from, max(wait, 0))
	return &served{from, note, entries}, err
}

// advance takes in all that is published. It begins with what was served
// already, if that still fits.
func (l *Ledger) advance(ctx context.Context, s *served) error {
	if err := l.prepare(ctx); err != nil {
		return err
	}
	for {
		if from := l.follower.Size(); s == nil || s.from != from {
			var err error
			if s, err = l.ask(ctx, from, 0); err != nil {
				return err
			}
		}
		done, err := l.take(ctx, s)
		if done || err != nil {
			return err
		}
		if len(s.entries) == 0 {
			err := fmt.Errorf("%w: entry %d is not served, though a checkpoint covers it", ErrMissingBody, l.follower.Size())
			l.halt(err)
			return err
		}
		s = nil
	}
}

// take verifies what was served and reports whether all of it is known now that
// its checkpoint covers.
func (l *Ledger) take(ctx context.Context, s *served) (done bool, err error) {
	if done, err = l.verify(ctx, s); done && err == nil {
		err = l.findLost()
	}
	if errors.Is(err, ErrForked) || errors.Is(err, ErrShrunk) {
		if next, unknown := l.nextLog(ctx, s.note); unknown != nil {
			err = unknown
		} else if next != nil {
			if err = l.changeLog(ctx, next); err == nil {
				return true, l.advance(ctx, nil)
			}
		}
	}
	if errors.Is(err, ErrForked) {
		err = l.forked(err, s.note)
		l.broken = err
		l.log.ErrorContext(ctx, "log forked, nothing is decided or signed any more", slog.Any("reason", err))
	}
	if u, ok := errors.AsType[*policy.UnreadableError](err); ok && l.awaited.Policy == nil {
		next := l.awaited
		next.Policy = u.Envelope
		if err := l.breakOn(l.await(next)); err != nil {
			return false, err
		}
	}
	err = advised(err)
	l.halt(err)
	return done, err
}

func (l *Ledger) verify(ctx context.Context, s *served) (done bool, err error) {
	known := l.follower.Confirmed()
	reached := l.verified().Size
	if s.note == nil {
		if reached > 0 {
			return false, fmt.Errorf("%w: no checkpoint is published, one of size %d was", ErrShrunk, reached)
		}
		return true, l.shown()
	}
	c, err := l.openNewest(ctx, s.note)
	switch {
	case err != nil:
		return false, err
	case c.Size < max(l.follower.Size(), reached):
		// Entries may have been served beyond the largest checkpoint that was confirmed.
		return false, fmt.Errorf("%w: the newest checkpoint has size %d, entries up to %d were served before; was the database restored?",
			ErrShrunk, c.Size, max(l.follower.Size(), reached))
	case c.Size == known.Size && c.Root != known.Root:
		return false, fmt.Errorf("%w: two checkpoints of size %d with different roots", ErrForked, c.Size)
	}
	before := l.follower.Chain().Newest()
	if err := l.read(ctx, c.Size, s.entries); err != nil {
		return false, err
	}
	if l.follower.Size() != c.Size {
		return false, nil
	}
	if known.Size > 0 && c.Origin != known.Origin && c.Root != l.follower.Root() {
		// The entry of its policy may stand where another one was read.
		return false, fmt.Errorf("%w: log %s does not continue log %s", ErrForked, c.Origin, known.Origin)
	}
	if err := l.confirm(c, s.note, before); err != nil {
		return true, err
	}
	return true, l.shown()
}

// read takes in entries below a size.
func (l *Ledger) read(ctx context.Context, size int64, entries []translog.Entry) error {
	first, reached := l.follower.Size(), l.awaited.reached
	if first < reached.Size {
		size = reached.Size // first only so far, to compare the tree with the one that was verified before
	}
	for i, e := range entries {
		if e.Index >= size {
			entries = entries[:i]
			break
		}
	}
	facts, err := l.follower.Append(entries)
	for i := range facts {
		f := &facts[i]
		if f.Problem != "" {
			l.metrics.problems.WithLabelValues(string(f.Kind)).Inc()
			l.log.WarnContext(ctx, "log entry is invalid and changes nothing", slog.Int64("index", first+int64(i)), slog.Any("kind", f.Kind), slog.String("reason", f.Problem))
		} else if l.observer != nil {
			l.observer.NoteEntry(l.follower, f, entries[i].Envelope)
		}
		if f.Late != "" {
			l.log.WarnContext(ctx, "decision was logged after its policy ended, nothing is signed on it", slog.Int64("index", first+int64(i)), slog.String("reason", f.Late))
		}
		if err := l.breakOn(l.file.write(line{Fact: f})); err != nil {
			return err
		}
	}
	l.metrics.entries.Add(float64(len(facts)))
	if l.follower.Size() == reached.Size && reached.Size > first && l.follower.Root() != reached.Root {
		return fmt.Errorf("%w: its first %d entries differ from those that were verified before", ErrForked, reached.Size)
	}
	return err
}

// confirm compares what was read with a checkpoint and stores both.
func (l *Ledger) confirm(c translog.Checkpoint, note []byte, before *policy.Version) error {
	seen, err := l.accepted(note, l.follower.InForce())
	if err != nil {
		// Who published a checkpoint over a new policy may not have known it yet.
		var again error
		if seen, again = l.accepted(note, before); again != nil {
			return err
		}
	}
	if c.Size == l.follower.Confirmed().Size && seen <= l.seen && l.note != nil {
		return nil // what is known already, or older cosignatures of it
	}
	if err := l.follower.Advance(c); err != nil {
		return err
	}
	if err := l.breakOn(l.file.prove(note)); err != nil {
		return err
	}
	l.note, l.seen = note, seen
	l.metrics.size.Set(float64(c.Size))
	l.metrics.seen.Set(float64(seen))
	return nil
}

// breakOn notes that the file could not be written: what is in memory is not on
// disk, and only a new start brings the two together.
func (l *Ledger) breakOn(err error) error {
	if err == nil {
		return nil
	}
	l.broken = fmt.Errorf("writing the signer's ledger: %w", err)
	return l.broken
}

// accepted returns when the witnesses of a policy saw a checkpoint that the
// policy's log key signed. A key counts from the entry of the policy that brings
// it until that of one with another, for it may have been changed because it got out.
func (l *Ledger) accepted(note []byte, v *policy.Version) (attest.Time, error) {
	if _, err := translog.OpenCheckpoint(note, v.Log.Key); err != nil {
		return 0, fmt.Errorf("%w of policy %d, the newest in the log: %w", ErrBadCheckpoint, v.Serial, err)
	}
	return l.witnessed(note, v)
}

// witnessed returns when the witnesses of a policy saw a checkpoint, zero if it
// has none.
func (l *Ledger) witnessed(note []byte, v *policy.Version) (attest.Time, error) {
	if v.Witnesses.IsZero() {
		return 0, nil
	}
	at, _, err := translog.WitnessesOf(v.Witnesses).Time(note)
	if err != nil {
		return 0, fmt.Errorf("%w %d: %w", ErrUnwitnessed, v.Serial, err)
	}
	return at, nil
}

// openUnder verifies a checkpoint under the log key of any policy of a chain.
// Whether the key is the one that counts is known once the tree is read.
func openUnder(chain *policy.Chain, note []byte) (translog.Checkpoint, error) {
	versions := chain.Since(0)
	var first error
	for i := len(versions) - 1; i >= 0; i-- {
		c, err := translog.OpenCheckpoint(note, versions[i].Log.Key)
		if err == nil {
			return c, nil
		}
		if first == nil {
			first = err
		}
	}
	return translog.Checkpoint{}, fmt.Errorf("%w: %w", ErrBadCheckpoint, first)
}

// openNewest verifies a checkpoint under the log key of a known policy, or of one
// that is among the entries still to be read.
func (l *Ledger) openNewest(ctx context.Context, note []byte) (translog.Checkpoint, error) {
	c, err := openUnder(l.follower.Chain(), note)
	if err == nil {
		return c, nil
	}
	chains, cause := l.ahead(ctx)
	for _, chain := range chains {
		if c, err := openUnder(chain, note); err == nil {
			return c, nil
		}
	}
	if errors.Is(cause, ErrUnreadablePolicy) {
		return c, cause // it may be the one that brings the key
	}
	return c, err
}

// ahead returns the reader's policies that follow from the one in force, and those that follow
// from the pinned one, if that is later. The error says why there may be more.
func (l *Ledger) ahead(ctx context.Context) (chains []*policy.Chain, err error) {
	all, err := l.reader.Policies(ctx)
	for _, from := range slices.Compact([]*policy.Version{l.follower.InForce(), l.follower.Chain().Newest()}) {
		chain := policy.ChainOf(from)
		for _, e := range all {
			if added := chain.Add(e); errors.Is(added, ErrUnreadablePolicy) {
				err = added
			}
		}
		chains = append(chains, chain)
	}
	return chains, err
}
