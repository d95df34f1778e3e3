package rebuilder

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/bus"
)

// pending is a statement that awaits its receipt, the coordinator's signed confirmation.
// The [Spool] stores statements and receipts on disk, so that the agent (the rebuilder's
// process) can resend a statement until a receipt or a rejection arrives.
type pending struct {
	release attest.Digest
	// message is the digest of the whole bus message that carries the statement.
	message attest.Digest
	since   time.Time // when the wait began; zero after a restart or [Spool.Replay]
}

// markPending records that a statement is waiting for its receipt.
func (s *Spool) markPending(release attest.Digest, v bus.EncodedVote, since time.Time) {
	statement, message := v.Statement(), attest.SHA256(v.Data())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending[statement] = pending{release, message, since}
	s.messages[message] = statement
	if s.statementTimes != nil && !since.IsZero() {
		s.statementTimes[release] = since
	}
}

// clearPending stops the resending of a release's statement.
func (s *Spool) clearPending(release attest.Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.pending, func(_ attest.Digest, p pending) bool {
		if p.release == release {
			delete(s.messages, p.message)
		}
		return p.release == release
	})
}

// Put stores a signed statement durably, in the form in which it is sent, and marks it as
// pending. It replaces an earlier report of a fault of the machine. It refuses to replace a
// final statement: a vote, or a report that the build failed or timed out.
func (s *Spool) Put(release attest.Digest, v bus.EncodedVote) error {
	s.statementMu.Lock()
	defer s.statementMu.Unlock()
	_, final, err := s.LastWord(release)
	if err != nil {
		return err
	}
	if final {
		return fmt.Errorf("release %s already has a final statement", release)
	}
	// The receipt of an earlier statement is removed first, so that the agent never mistakes it for the
	// receipt of the new statement.
	hasReceipt, err := s.has(release, receiptFile)
	if hasReceipt && err == nil {
		err = errors.Join(os.Remove(s.path(release, receiptFile)), durable.SyncDirectory(s.path(release)))
	}
	if err != nil {
		return fmt.Errorf("replacing the statement on release %s: %w", release, err)
	}
	s.clearPending(release)
	if err := s.write(release, voteFile, v.Data()); err != nil {
		return err
	}
	s.markPending(release, v, time.Now())
	return nil
}

// adoptStatement stores a final statement that another run of an agent has made. It removes the files of any
// local build, because the statement does not describe them.
func (s *Spool) adoptStatement(release attest.Digest, task bus.Task, v bus.EncodedVote) error {
	if err := s.Start(release, task); err != nil {
		return err
	}
	if err := s.removeBuildFiles(release); err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	return s.Put(release, v)
}

// abandon removes a release for which this agent will make no final statement. It does nothing if the release
// was never started here, or already has a final statement.
func (s *Spool) abandon(release attest.Digest) error {
	begun, err := s.Begun(release)
	if !begun {
		return err
	}
	_, final, err := s.LastWord(release)
	if err != nil {
		return err
	}
	if final {
		return nil
	}
	return s.remove(release)
}

// markPendingIfUnanswered reports whether a release's final statement has no receipt yet, and if so marks it
// as pending. [Spool.Put] normally does that. But if the disk failed just after the file was renamed into
// place, Put returned an error although the statement is stored.
func (s *Spool) markPendingIfUnanswered(release attest.Digest, v bus.EncodedVote) (bool, error) {
	s.statementMu.Lock()
	defer s.statementMu.Unlock()
	hasReceipt, err := s.has(release, receiptFile)
	if hasReceipt || err != nil {
		return false, err
	}
	s.markPending(release, v, time.Now())
	return true, nil
}

// LastWord returns the final statement about a release, and whether the spool has one. The
// agent never replaces a final statement, and never builds its release again.
func (s *Spool) LastWord(release attest.Digest) (v bus.EncodedVote, final bool, err error) {
	vote, err := s.Vote(release)
	if errors.Is(err, fs.ErrNotExist) {
		return v, false, nil
	}
	if err != nil {
		return v, false, err
	}
	r, err := attest.ParseRebuild(vote.Envelope.Payload)
	if err != nil {
		return v, false, err
	}
	if !isFinal(r.Outcome) {
		return v, false, nil
	}
	v, err = s.Message(release)
	return v, err == nil, err
}

// isFinal reports whether a statement with this outcome is final. The other outcomes are faults of the
// machine, after which the agent may try again.
func isFinal(o attest.Outcome) bool {
	return o == attest.Built || o == attest.BuildFailed || o == attest.TimedOut
}

// Message returns the statement about a release in the form in which it is sent, or fs.ErrNotExist if there is
// none. It syncs the directory first. So the statement is durable even if the agent was killed, or the disk
// failed, just after the file was renamed into place.
func (s *Spool) Message(release attest.Digest) (bus.EncodedVote, error) {
	v, err := s.Vote(release)
	if err != nil {
		return bus.EncodedVote{}, err
	}
	if err := durable.SyncDirectory(s.path(release)); err != nil {
		return bus.EncodedVote{}, fmt.Errorf("syncing the statement on release %s to disk: %w", release, err)
	}
	return bus.EncodeVote(v)
}

// Vote returns the statement about a release, or fs.ErrNotExist if there is none.
func (s *Spool) Vote(release attest.Digest) (bus.Vote, error) {
	return read(s, release, voteFile, func(data []byte) (bus.Vote, error) {
		v, err := bus.DecodeVote(data)
		if err != nil {
			return v, err
		}
		r, err := attest.ParseRebuild(v.Envelope.Payload)
		if err != nil {
			return v, err
		}
		if r.Release != release {
			return v, errors.New("it holds the statement on another release")
		}
		return v, nil
	})
}

// Pending returns the statements that have awaited a receipt for at least minWait, each
// mapped to its release. Statements that were pending at the agent's start, or that
// [Spool.Replay] marked, count as having waited forever.
func (s *Spool) Pending(minWait time.Duration) map[attest.Digest]attest.Digest {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make(map[attest.Digest]attest.Digest, len(s.pending))
	for statement, p := range s.pending {
		if time.Since(p.since) >= minWait {
			out[statement] = p.release
		}
	}
	return out
}

// Waiting reports whether statement is pending, that is, awaits a receipt or rejection.
func (s *Spool) Waiting(statement attest.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.pending[statement]
	return ok
}

// Acknowledge stores a receipt or rejection for a pending statement, which is then no
// longer resent. It reports whether digest named a pending statement. digest is that of the
// statement, or of the whole message if the coordinator could not read it. If a receipt is
// already stored, as after [Spool.Replay], the spool keeps that one.
func (s *Spool) Acknowledge(digest attest.Digest, receipt *attest.Envelope) (bool, error) {
	s.statementMu.Lock()
	defer s.statementMu.Unlock()
	s.mu.Lock()
	if statement, ok := s.messages[digest]; ok {
		digest = statement
	}
	p, ok := s.pending[digest]
	s.mu.Unlock()
	if !ok {
		return false, nil
	}
	hasReceipt, err := s.has(p.release, receiptFile)
	if err != nil {
		return true, err
	}
	if !hasReceipt {
		data, err := receipt.Encode()
		if err != nil {
			return true, err
		}
		if err := s.write(p.release, receiptFile, data); err != nil {
			return true, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.pending, digest)
	delete(s.messages, p.message)
	return true, nil
}
