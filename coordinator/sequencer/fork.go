package sequencer

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/service/health"
)

// fork is the error for a database that does not continue what the log has signed, for
// example after a restore from an old backup. Signing its tree would give the log two
// histories. A fork describes the evidence, and wraps [coordinator.ErrForked].
type fork struct {
	why  string
	note []byte // the checkpoint that proves it, if there is one
}

func (f *fork) Error() string {
	return fmt.Sprintf("%v: %s; nothing is signed any more: %s", coordinator.ErrForked, f.why, health.Forked(f.why).Advice)
}

func (f *fork) Unwrap() error { return coordinator.ErrForked }

// checkSizeWithWitnesses asks the witnesses to confirm that they have not cosigned a larger
// tree than the database has. It requires enough confirmations that any quorum includes one
// of the confirming witnesses. r holds the policy's log key and witnesses.
//
// After one success it does nothing until the log key changes, or until
// [Sequencer.forgetConfirmedSize] is called. The caller holds s.mu.
func (s *Sequencer) checkSizeWithWitnesses(ctx context.Context, r rule) error {
	if s.sizeConfirmed || !r.witnessed() {
		return nil
	}
	if err := s.recentFailure(r); err != nil {
		return err
	}
	// A witness responds to this checkpoint with the size that it cosigned last. Signing
	// the empty tree is safe, because every history continues it.
	emptyNote, err := translog.Checkpoint{Origin: r.key.Name(), Root: tlog.Hash(attest.SHA256(nil))}.Sign(r.key)
	if err != nil {
		return err
	}
	const errPrefix = "waiting for witnesses to confirm the size of the log before anything is signed"
	needed := policy.WitnessesToVouch(len(r.set.Keys), r.set.Quorum)
	_, err = s.round(ctx, r, errPrefix, needed, func(ctx context.Context, w *witness) exchangeResult {
		return exchangeResult{err: s.checkWitnessSize(ctx, w, emptyNote)}
	})
	s.sizeConfirmed = err == nil
	return err
}

// forgetConfirmedSize makes the sequencer ask the witnesses for their tree size again before
// it signs. [Sequencer.Drain] calls it after a fork and after any unexpected error, because
// the next connection to the same address may reach an older copy of the database.
func (s *Sequencer) forgetConfirmedSize() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sizeConfirmed = false
}

// checkWitnessSize returns a [contradiction] if w has cosigned a larger tree than the
// database has. emptyNote is the signed checkpoint of the empty tree. The database is
// read after w has responded, so that it includes any tree that another replica has
// published meanwhile.
func (s *Sequencer) checkWitnessSize(ctx context.Context, w *witness, emptyNote []byte) error {
	size, err := w.size(ctx, emptyNote)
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

// checkUndisputed returns a [fork] if the witnesses' contradictions show that the log has
// forked. A witness may lie, so its claim does not stop the log while a quorum remains
// without the contradicting witnesses. But a single witness suffices if it presents a
// checkpoint that the log has signed and that the database does not continue.
func (s *Sequencer) checkUndisputed(ctx context.Context, r rule, all []*witness) error {
	// Collect the contradictions before reading the database. A response that arrives later
	// may refer to a tree that another replica committed after the read.
	contradictions := make([]*contradiction, len(all))
	for i, w := range all {
		contradictions[i] = w.contradicts()
	}
	tree, _, err := s.store.Committed(ctx)
	if err != nil {
		return err
	}
	disputing := 0
	var lastFork error
	for i, w := range all {
		c := contradictions[i]
		// Skip a witness without a contradiction, and one whose size the database has
		// reached too: another replica was merely ahead. A negative size is not skipped,
		// because it means that the witness rejected our consistency proof.
		if c == nil || c.size >= 0 && c.size <= tree.Size {
			continue
		}
		disputing++
		lastFork = &fork{why: "witness " + w.key.Name() + " " + c.why}
		if err := s.checkContinues(ctx, r.key.VerifierKey, "witness "+w.key.Name(), c.note); err != nil {
			return err
		}
	}
	// The witnesses that do not contradict the database are too few for a quorum.
	if disputing > len(all)-r.set.Quorum {
		return lastFork
	}
	return nil
}

// checkContinues returns a [fork] if note is a checkpoint signed by key that the database
// does not continue. It ignores any other note. who names the source of the note in the
// error.
func (s *Sequencer) checkContinues(ctx context.Context, key attest.VerifierKey, who string, note []byte) error {
	c, err := translog.OpenCheckpoint(note, key)
	if err != nil {
		return nil //nolint:nilerr // it shows nothing, or nothing that this log signed
	}
	// Read the tree only now. A tree is committed before any replica signs it, so an
	// up-to-date database has the note's tree.
	tree, _, err := s.store.Committed(ctx)
	if err != nil {
		return err
	}
	if c.Size <= tree.Size {
		root, err := tlog.TreeHash(c.Size, s.hashes(ctx))
		// Return nil if the database continues the note: it had the same root at that
		// size, or the note's tree is empty. A failed read is returned as it is, and is
		// no fork.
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

// Compare checks the database against note, a checkpoint that another party has seen; who
// names that party in messages. If note is signed with the log's current key and the
// database does not continue it, the log is forked. Compare then stores note as a disproof,
// and the sequencer signs nothing while the contradiction lasts. Any other note is ignored,
// so the party need not be trusted. If the log has no policy, Compare does nothing.
//
// A fork is not reported as an error, unless the store has no means to keep the disproof
// across a restart; that error wraps [coordinator.ErrForked]. Other errors come from the
// database.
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
	return s.store.KeepDisproof(ctx, who, note)
}

// loadDisproof loads the disproof that was stored before this process started, if any, and
// compares it with the database. After one success it does nothing.
func (s *Sequencer) loadDisproof(ctx context.Context) error {
	if s.disproofLoaded {
		return nil
	}
	// If none is stored, note is nil, and Compare ignores it.
	who, note, err := s.store.Disproof(ctx)
	if err == nil {
		err = s.Compare(ctx, who, note)
	}
	s.disproofLoaded = err == nil
	return err
}

// recheckDisproof returns a [fork] if the known disproof still contradicts the database,
// and otherwise drops the disproof. The contradiction ends when an operator connects the
// newest copy of the database, or when the next log begins.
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
