package rebuilder

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

const (
	resultFile = "result.json"
	maxResult  = 4 * bus.MaxVote // maximum size of that file, in bytes
)

// result is the outcome of a build, as the [Spool] stores it on disk. It is not signed, so
// it does not commit the rebuilder to anything.
//
// A publisher's request can have several attempts, each of which is a release with its own
// opening (the coordinator's signed start of the release). A stored result can be signed
// for a later attempt, which saves a build.
type result struct {
	// Statement is the encoded, unsigned [attest.Rebuild]. Signing replaces only its
	// release id.
	Statement []byte           `json:"statement"`
	Artifacts attest.Artifacts `json:"artifacts,omitempty"`
	States    []attest.State   `json:"states,omitempty"`
	// Names lists the file and package names that were checked against the names that the
	// suite reserves for other sources. They are checked again before the result is reused.
	Names []string `json:"names,omitempty"`
}

// resultOf converts the back-end's report on j into a result.
func (a *Agent) resultOf(j *job, report backend.Report) (result, error) {
	r := attest.Rebuild{
		Release: j.id, Rebuilder: a.Name, Outcome: report.Outcome, Isolation: report.Isolation,
		Environment: report.Environment, Log: report.Log, Started: attest.At(report.Started),
		// If the clock was set back during the build, the vote must still be valid.
		Finished: max(attest.At(report.Started), attest.At(report.Finished)),
	}
	res := result{Names: j.checkedNames}
	var err error
	if r.Inputs, err = report.Inputs.Digest(); err != nil {
		return result{}, err
	}
	if report.Outcome == attest.Built {
		res.Artifacts, res.States = report.Artifacts, report.States
		if r.Set, err = report.Artifacts.SetDigest(); err != nil {
			return result{}, err
		}
	} else {
		r.Source = j.source
	}
	res.Statement, err = r.Encode()
	return res, err
}

// keptResult identifies the release whose stored result is the current one for a request.
type keptResult struct {
	release      attest.Digest
	opening      attest.Opening
	hasStatement bool // the release has its final statement
}

// result returns the stored result of release, or fs.ErrNotExist if there is none.
func (s *Spool) result(release attest.Digest) (result, error) {
	return read(s, release, resultFile, func(data []byte) (res result, err error) {
		err = attest.UnmarshalStrict(data, maxResult, &res)
		return res, err
	})
}

// putResult durably stores the result of j, whose release must have been started.
func (s *Spool) putResult(j *job, res result) error {
	data, err := attest.MarshalCanonical(res)
	if err != nil {
		return fmt.Errorf("encoding the result of release %s: %w", j.id, err)
	}
	if err := s.write(j.id, resultFile, data); err != nil {
		return err
	}
	s.trackResult(keptResult{release: j.id, opening: j.opening})
	return nil
}

// copyResult stores res, the result of the attempt earlier, as the result of j, together
// with the outputs and the log. It creates hard links rather than moving the files, because
// the coordinators may still request the files of the earlier attempt.
func (s *Spool) copyResult(earlier attest.Digest, j *job, res result) error {
	if err := s.Start(j.id, j.task); err != nil {
		return err
	}
	if err := s.removeBuildFiles(j.id); err != nil {
		return err
	}
	for _, name := range buildFiles {
		if err := linkAll(s.path(earlier, name), s.path(j.id, name)); err != nil {
			return err
		}
	}
	// A concurrent cleanup removes the result first. So if the result still exists, all
	// files were linked.
	if _, err := os.Lstat(s.path(earlier, resultFile)); err != nil {
		return err
	}
	return s.putResult(j, res)
}

// linkAll makes hard links to a file, or to all files of a directory.
func linkAll(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return os.Link(from, to)
	}
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, spoolMode); err != nil {
		return err
	}
	for _, e := range entries {
		if err := linkAll(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// loadResult tracks the result of release that an earlier process stored, unless a later
// attempt of the same request has one.
func (s *Spool) loadResult(release attest.Digest) error {
	kept, err := s.has(release, resultFile)
	if !kept {
		return err
	}
	task, err := s.Task(release)
	if err != nil {
		return err
	}
	opening, err := attest.ParseOpening(task.Opening.Payload)
	if err != nil {
		return err
	}
	other, found := s.resultFor(opening.Request)
	if found && isLater(other.opening, opening) {
		return nil
	}
	_, hasFinal, err := s.LastWord(release)
	s.trackResult(keptResult{release: release, opening: opening, hasStatement: hasFinal})
	return err
}

// isLater reports whether o follows other, an opening of the same request. Openings are
// ordered by policy serial, and then by attempt number.
func isLater(o, other attest.Opening) bool {
	if o.PolicySerial != other.PolicySerial {
		return o.PolicySerial > other.PolicySerial
	}
	return o.Attempt > other.Attempt
}

func (s *Spool) trackResult(k keptResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.results[k.opening.Request] = k
}

// markHasStatement records that the final statement for j's result has been made.
func (s *Spool) markHasStatement(j *job) {
	k, found := s.resultFor(j.opening.Request)
	if found && k.release == j.id {
		k.hasStatement = true
		s.trackResult(k)
	}
}

func (s *Spool) resultFor(request attest.Digest) (keptResult, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k, found := s.results[request]
	return k, found
}

func (s *Spool) keptResults() []keptResult {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.results))
}

// dropResult removes a result that will not be signed again. It also removes the release's
// directory, unless the release has a receipt or a final statement.
func (s *Spool) dropResult(k keptResult) error {
	s.mu.Lock()
	if s.results[k.opening.Request].release == k.release {
		delete(s.results, k.opening.Request)
	}
	s.mu.Unlock()
	err := os.Remove(s.path(k.release, resultFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return s.giveUp(k.release)
}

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
