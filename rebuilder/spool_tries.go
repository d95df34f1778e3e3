package rebuilder

import (
	"errors"
	"io/fs"

	"github.com/reprosign/reprosign/attest"
)

const (
	triesFile    = "tries.json"
	maxTriesSize = 4 << 10 // bytes of that file
)

// tries is what an agent remembers of a release that faults of its machine
// kept from being built.
type tries struct {
	Failed  int          `json:"failed"`
	Running bool         `json:"running,omitzero"` // one more was begun and has not ended
	Took    int64        `json:"took"`             // by the failed ones together, in nanoseconds
	Reports int          `json:"reports"`          // statements about them
	Cause   attest.Cause `json:"cause,omitzero"`   // that the newest statement names
	Next    attest.Time  `json:"next,omitzero"`    // not before this; zero if there was none yet, or will be none
}

// tries returns what is remembered, nothing if no try has failed.
func (s *Spool) tries(release attest.Digest) (tries, error) {
	s.mu.Lock()
	t, unwritten := s.unwritten[release]
	s.mu.Unlock()
	if unwritten {
		return t, nil
	}
	t, err := read(s, release, triesFile, func(data []byte) (t tries, err error) {
		return t, attest.UnmarshalStrict(data, maxTriesSize, &t)
	})
	if errors.Is(err, fs.ErrNotExist) {
		return tries{}, nil
	}
	return t, err
}

// putTries remembers in memory what cannot be written: the disk may be full,
// which is why nothing can be built.
func (s *Spool) putTries(release attest.Digest, t tries) error {
	data, err := attest.MarshalCanonical(t)
	if err == nil {
		err = s.write(release, triesFile, data)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.unwritten[release] = t
	} else {
		delete(s.unwritten, release)
	}
	return err
}

// giveUp notes that a release will not be built here again. It is removed, unless the coordinator
// has a statement about it or will get a final one: then its log may still be requested.
func (s *Spool) giveUp(release attest.Digest) error {
	s.statementMu.Lock()
	defer s.statementMu.Unlock()
	answered, err := s.has(release, receiptFile)
	if err != nil {
		return err
	}
	if !answered {
		return s.abandon(release)
	}
	t, err := s.tries(release)
	if err != nil || !t.Running {
		return err
	}
	t.Running = false
	return s.putTries(release, t)
}

// Interrupted returns the releases of which a build was begun and neither
// ended nor reported.
func (s *Spool) Interrupted() ([]attest.Digest, error) {
	var out []attest.Digest
	err := s.each(func(release attest.Digest) error {
		_, said, err := s.LastWord(release)
		if said || err != nil {
			return err
		}
		if finished, err := s.has(release, resultFile); finished || err != nil {
			return err
		}
		t, err := s.tries(release)
		if err != nil {
			return err
		}
		reported, err := s.has(release, voteFile)
		// The first build of a release has no file of its own, nor had any of earlier versions.
		if t.Running || t.Failed == 0 && !reported {
			out = append(out, release)
		}
		return err
	})
	return out, err
}
