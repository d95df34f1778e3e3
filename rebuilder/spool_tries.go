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

// tries records the runs of a release's build, called tries, that ended with a fault of the
// machine, such as a full disk. The rebuilder uses it to schedule the next try and to limit
// its fault reports. The [Spool] stores it in triesFile, in the release's directory.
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

// giveUp cleans up after a release that the rebuilder stops working on. It removes the
// release's directory, unless the release has a receipt from the coordinator or a final
// statement (a vote, or a report of a failed or timed-out build). In those cases its build
// log may still be requested.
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
	// Otherwise the next start would take the try for one that a crash interrupted.
	t.Running = false
	return s.putTries(release, t)
}

// Interrupted returns the releases whose latest try began, but left no result, no final
// statement and no record of a fault. When the rebuilder starts, these are the builds that
// a crash interrupted.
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
		// Running is set only for retries. An interrupted first try leaves neither a
		// recorded failure nor a statement. The statement is checked too, because earlier
		// versions reported faults without writing triesFile.
		if t.Running || t.Failed == 0 && !reported {
			out = append(out, release)
		}
		return err
	})
	return out, err
}
