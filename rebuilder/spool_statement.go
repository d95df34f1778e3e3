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

// pending is a statement without receipt.
type pending struct {
	release attest.Digest
	message attest.Digest
	since   time.Time // zero for those of an earlier run
}

// await notes that a statement has no receipt.
func (s *Spool) await(release attest.Digest, v bus.EncodedVote, since time.Time) {
	statement, message := v.Statement(), attest.SHA256(v.Data())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending[statement] = pending{release, message, since}
	s.messages[message] = statement
	if s.stated != nil && !since.IsZero() {
		s.stated[release] = since
	}
}

// forget ends the duty to send what a release's statement was.
func (s *Spool) forget(release attest.Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.pending, func(_ attest.Digest, p pending) bool {
		if p.release == release {
			delete(s.messages, p.message)
		}
		return p.release == release
	})
}

// Put makes a sealed statement durable, as it is sent, in the place of an
// earlier one. It refuses to replace a last word.
func (s *Spool) Put(release attest.Digest, v bus.EncodedVote) error {
	s.stating.Lock()
	defer s.stating.Unlock()
	if _, said, err := s.LastWord(release); err != nil {
		return err
	} else if said {
		return fmt.Errorf("release %s already has a final statement", release)
	}
	// The receipt of an earlier statement must never be taken for this one's.
	answered, err := s.has(release, receiptFile)
	if answered && err == nil {
		err = errors.Join(os.Remove(s.path(release, receiptFile)), durable.SyncDirectory(s.path(release)))
	}
	if err != nil {
		return fmt.Errorf("replacing the statement on release %s: %w", release, err)
	}
	s.forget(release)
	if err := s.write(release, voteFile, v.Data()); err != nil {
		return err
	}
	s.await(release, v, time.Now())
	return nil
}

// adopt stores the final statement of another run. What a build left here is removed, since the
// statement does not name it.
func (s *Spool) adopt(release attest.Digest, task bus.Task, v bus.EncodedVote) error {
	if err := s.Start(release, task); err != nil {
		return err
	}
	if err := s.removeExplaining(release); err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	return s.Put(release, v)
}

// abandon removes a release that will get no final statement here, if it was started.
func (s *Spool) abandon(release attest.Digest) error {
	if begun, err := s.Begun(release); !begun {
		return err
	}
	if _, said, err := s.LastWord(release); said || err != nil {
		return err
	}
	return s.remove(release)
}

// owe reports whether a release's last word lacks its receipt, and sees that it is
// sent until it has one: a disk may have failed just when the statement had got its
// name, and then [Spool.Put] took it for unwritten.
func (s *Spool) owe(release attest.Digest, v bus.EncodedVote) (bool, error) {
	s.stating.Lock()
	defer s.stating.Unlock()
	answered, err := s.has(release, receiptFile)
	if answered || err != nil {
		return false, err
	}
	s.await(release, v, time.Now())
	return true, nil
}

// LastWord returns the statement that the agent stands by whatever happens, if
// there is one: then the release is not to be built again.
func (s *Spool) LastWord(release attest.Digest) (v bus.EncodedVote, said bool, err error) {
	vote, err := s.Vote(release)
	if errors.Is(err, fs.ErrNotExist) {
		return v, false, nil
	}
	if err != nil {
		return v, false, err
	}
	r, err := attest.ParseRebuild(vote.Envelope.Payload)
	if err != nil || !lasting(r.Outcome) {
		return v, false, err
	}
	v, err = s.Message(release)
	return v, err == nil, err
}

// lasting tells outcomes that are an agent's last word from faults of its machine.
func lasting(o attest.Outcome) bool {
	return o == attest.Built || o == attest.BuildFailed || o == attest.TimedOut
}

// Message returns the statement of a release as it is sent, fs.ErrNotExist if
// there is none. It is durable then, also if an agent was killed, or a disk
// failed, just when it had got its name.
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

// Vote returns the statement of a release, fs.ErrNotExist if there is none.
func (s *Spool) Vote(release attest.Digest) (bus.Vote, error) {
	return read(s, release, voteFile, func(data []byte) (bus.Vote, error) {
		v, err := bus.DecodeVote(data)
		if err != nil {
			return v, err
		}
		r, err := attest.ParseRebuild(v.Envelope.Payload)
		if err == nil && r.Release != release {
			err = errors.New("it holds the statement on another release")
		}
		return v, err
	})
}

// Pending returns the statements that have waited for a receipt for at least
// quiet, those of an earlier run included, and their releases.
func (s *Spool) Pending(quiet time.Duration) map[attest.Digest]attest.Digest {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make(map[attest.Digest]attest.Digest, len(s.pending))
	for statement, p := range s.pending {
		if time.Since(p.since) >= quiet {
			out[statement] = p.release
		}
	}
	return out
}

// Waiting reports whether a statement of this spool has no receipt.
func (s *Spool) Waiting(statement attest.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.pending[statement]
	return ok
}

// Acknowledge keeps the receipt or rejection that ends the duty to send a
// statement, which it names by its digest or, if the coordinator could not
// read it, by that of the message. It reports whether one of this spool's was
// waiting for it. After a replay the first receipt is kept.
func (s *Spool) Acknowledge(what attest.Digest, receipt *attest.Envelope) (bool, error) {
	s.stating.Lock()
	defer s.stating.Unlock()
	s.mu.Lock()
	if statement, ok := s.messages[what]; ok {
		what = statement
	}
	p, ok := s.pending[what]
	s.mu.Unlock()
	if !ok {
		return false, nil
	}
	kept, err := s.has(p.release, receiptFile)
	if err != nil {
		return true, err
	}
	if !kept {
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
	delete(s.pending, what)
	delete(s.messages, p.message)
	return true, nil
}
