package sequencer

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/internal/optional"
	"github.com/reprosign/reprosign/internal/pure/witnesscount"
	"github.com/reprosign/reprosign/internal/service/health"
)

// fork says how it is known that the database does not continue what was signed. It wraps
// [coordinator.ErrForked].
type fork struct {
	why  string
	note []byte // the checkpoint that proves it, if there is one
}

func (f *fork) Error() string {
	return fmt.Sprintf("%v: %s; nothing is signed any more: %s", coordinator.ErrForked, f.why, health.Forked(f.why).Advice)
}

func (f *fork) Unwrap() error { return coordinator.ErrForked }

// checkSizeWithWitnesses asks the witnesses how large the log was that they cosigned, before
// this process signs for the first time, and again after every fault of the
// database: behind the same address may now be an older copy of it. So many
// must know of nothing larger that one of them was in every quorum there was.
func (s *Sequencer) checkSizeWithWitnesses(ctx context.Context, r rule) error {
	if s.sizeConfirmed || !r.witnessed() {
		return nil
	}
	if err := s.recentFailure(r); err != nil {
		return err
	}
	empty, err := translog.Checkpoint{Origin: r.key.Name(), Root: tlog.Hash(attest.SHA256(nil))}.Sign(r.key)
	if err != nil {
		return err
	}
	const what = "waiting for witnesses to confirm the size of the log before anything is signed"
	needed := witnesscount.ToVouch(len(r.set.Keys), r.set.Quorum)
	_, err = s.round(ctx, r, what, needed, func(ctx context.Context, w *witness) exchangeResult {
		return exchangeResult{err: s.checkWitnessSize(ctx, w, empty)}
	})
	s.sizeConfirmed = err == nil
	return err
}

// checkWitnessSize asks one witness, and only then reads how large the log is: what
// another replica published meanwhile is in the database.
func (s *Sequencer) checkWitnessSize(ctx context.Context, w *witness, empty []byte) error {
	size, err := w.size(ctx, empty)
	if err != nil {
		return err
	}
	tree, _, err := s.store.Committed(ctx)
	if err != nil {
		return localError{err}
	}
	if size > tree.Size {
		return &contradiction{size: size, why: fmt.Sprintf("says that it cosigned size %d, the database has %d", size, tree.Size)}
	}
	return nil
}

// checkUndisputed looks at the witnesses that contradict us. One of them alone may
// lie, and must not stop the log by it; it is proof if it shows a checkpoint
// with our signature that does not fit, and reason enough if without the
// witnesses that contradict there is no quorum.
func (s *Sequencer) checkUndisputed(ctx context.Context, r rule, all []*witness) error {
	// Read before the database: an answer that comes in between may be about what
	// another replica committed after our look.
	contradictions := make([]*contradiction, len(all))
	for i, w := range all {
		contradictions[i] = w.contradicts()
	}
	tree, _, err := s.store.Committed(ctx)
	if err != nil {
		return err
	}
	disputing := 0
	var last error
	for i, w := range all {
		c := contradictions[i]
		if c == nil || c.size >= 0 && c.size <= tree.Size { // another replica was ahead of us
			continue
		}
		disputing++
		last = &fork{why: "witness " + w.key.Name() + " " + c.why}
		if err := s.checkContinues(ctx, r.key.VerifierKey, "witness "+w.key.Name(), c.note); err != nil {
			return err
		}
	}
	if disputing > len(all)-r.set.Quorum {
		return last
	}
	return nil
}

// checkContinues returns an error if what somebody shows is a checkpoint that this
// log signed and that the database does not continue.
func (s *Sequencer) checkContinues(ctx context.Context, key attest.VerifierKey, who string, note []byte) error {
	c, err := translog.OpenCheckpoint(note, key)
	if err != nil {
		return nil //nolint:nilerr // it shows nothing, or nothing that this log signed
	}
	// Read now: a tree is committed before any replica signs it.
	tree, _, err := s.store.Committed(ctx)
	if err != nil {
		return err
	}
	if c.Size <= tree.Size {
		root, err := tlog.TreeHash(c.Size, s.hashes(ctx))
		if err != nil || root == c.Root || c.Size == 0 {
			return err
		}
	}
	return &fork{
		why:  fmt.Sprintf("%s shows a checkpoint of size %d with the log's signature that the database, of size %d, does not continue", who, c.Size, tree.Size),
		note: note,
	}
}

// disproof is a checkpoint that [Sequencer.Compare] found to contradict the database.
type disproof struct {
	who string
	*fork
}

// Compare compares the database with a checkpoint that somebody has seen; who names that party in
// messages. If the checkpoint has the signature of the log's present key and the database does
// not continue it, the log is forked, and nothing is signed until that changes. Any other note
// is ignored, so the party need not be trusted. An error says that the database is unavailable. If
// it wraps [coordinator.ErrForked], the log is forked, and the store cannot remember that over a restart.
func (s *Sequencer) Compare(ctx context.Context, who string, note []byte) error {
	if s.trust == nil {
		return nil
	}
	err := s.checkContinues(ctx, s.trust.Newest().Log.Key, who, note)
	f, forked := errors.AsType[*fork](err)
	if !forked {
		return err
	}
	s.disproof.CompareAndSwap(nil, &disproof{who, f})
	store, ok := s.store.(optional.DisproofStore)
	if !ok {
		return fmt.Errorf("%w; this store cannot remember that, so restart the sequencer only with the newest copy of the database", err)
	}
	return store.KeepDisproof(ctx, who, note)
}

// loadDisproof repeats, once, the comparison that failed before this process started.
func (s *Sequencer) loadDisproof(ctx context.Context) error {
	store, ok := s.store.(optional.DisproofStore)
	if !ok || s.disproofLoaded {
		return nil
	}
	who, note, err := store.Disproof(ctx)
	if err == nil {
		err = s.Compare(ctx, who, note)
	}
	s.disproofLoaded = err == nil
	return err
}

// recheckDisproof repeats the comparison that failed: the newest database may have been connected
// since, or the next log begun.
func (s *Sequencer) recheckDisproof(ctx context.Context, r rule) error {
	if err := s.loadDisproof(ctx); err != nil {
		return err
	}
	d := s.disproof.Load()
	if d == nil {
		return nil
	}
	if err := s.checkContinues(ctx, r.key.VerifierKey, d.who, d.note); err != nil {
		return err
	}
	s.disproof.Store(nil)
	return nil
}
