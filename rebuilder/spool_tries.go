package rebuilder

import (
	"errors"
	"io/fs"

	"github.com/reprosign/reprosign/attest"
)

const (
	triesFile    = "tries.json"
	maxTriesSize = 4 << 10 // maximum size of that file, in bytes
)

// tries records the failed tries to build a release, which ended by faults of the machine.
type tries struct {
	Failed  int          `json:"failed"`
	Running bool         `json:"running,omitzero"` // a further try has begun and not ended
	Took    int64        `json:"took"`             // total duration of the failed tries, in nanoseconds
	Reports int          `json:"reports"`          // number of fault reports that were made
	Cause   attest.Cause `json:"cause,omitzero"`   // the cause in the newest report
	Next    attest.Time  `json:"next,omitzero"`    // earliest time of the next try; zero if none is scheduled
}

// tries returns the record of release, which is zero if there is none.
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

// putTries stores t for release. If the write fails, it keeps t in memory and returns the
// error, because the fault being recorded may be a full disk.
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

// giveUp records that release will not be built here again. It removes the release's
// directory, unless the release has a receipt or a final statement, in which case its log
// may still be requested.
func (s *Spool) giveUp(release attest.Digest) error {
	s.statementMu.Lock()
	defer s.statementMu.Unlock()
	hasReceipt, err := s.has(release, receiptFile)
	if err != nil {
		return err
	}
	if !hasReceipt {
		return s.abandon(release)
	}
	t, err := s.tries(release)
	if err != nil || !t.Running {
		return err
	}
	t.Running = false
	return s.putTries(release, t)
}

// Interrupted returns the releases whose build was started, but has neither a result nor a
// fault report.
func (s *Spool) Interrupted() ([]attest.Digest, error) {
	var out []attest.Digest
	err := s.each(func(release attest.Digest) error {
		_, hasFinal, err := s.LastWord(release)
		if hasFinal || err != nil {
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
		// A release's first try writes no triesFile, and earlier versions never wrote one.
		if t.Running || t.Failed == 0 && !reported {
			out = append(out, release)
		}
		return err
	})
	return out, err
}
