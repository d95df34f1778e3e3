package rebuilder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// Spool stores the tasks and statements of an agent (one process of a rebuilder) on disk,
// in one directory per release. Its main files are:
//
//	<release id>/task.json      the task, made durable before the build begins
//	<release id>/result.json    the unsigned build result, while it may still be signed
//	<release id>/vote.json      the newest signed statement, with its artifact list
//	<release id>/tries.json     the builds that failed by a fault of the machine
//	<release id>/receipt.json   the coordinator's signed receipt or rejection
//	<release id>/decision.json  a signer's decision that does not list the statement
//	<release id>/complaint.json the public complaint about that decision, with its proof
//	<release id>/published.json the complaint's position in the log
//	<release id>/out/           the outputs
//	<release id>/evidence/, inputs.json, log   records of how they were built
//	<release id>/uploaded       an empty file, once outputs have been uploaded
//	late/<release id>           a task that is put off because its release is decided
//	policies/                   the policies that the agent knows
//	place.json                  how far the agent has read the log
//	checkpoint.txt              the log's checkpoint that the agent verified last
//	spare                       reserves the disk space that the next start needs
//	agent                       the agent's name in heartbeats
//
// The statement in vote.json is final if it is a vote, or reports that the source does not
// build or takes too long. A final statement is never replaced, and its release is never
// built again. A vote is sent only after it is stored here. So an agent cannot send votes
// for two artifact sets of one release. A statement about a fault of the machine is not
// final: the next statement replaces it.
//
// The contents are secret until the release is decided, so only the agent's user can read
// the directory.
type Spool struct {
	dir  string
	lock *durable.Locked

	policyMu    sync.Mutex // serializes changes to the stored policies
	statementMu sync.Mutex // serializes changes to statements and their receipts

	mu          sync.Mutex
	pending     map[attest.Digest]pending       // statements that await a receipt, by digest
	messages    map[attest.Digest]attest.Digest // message digest → statement digest, for the pending statements
	omitted     map[attest.Digest]attest.Digest // statement → release whose decision does not list it
	unpublished map[attest.Digest]bool          // releases with a complaint that the log does not show

	results        map[attest.Digest]keptResult // the release that has a stored result, by request digest
	unwritten      map[attest.Digest]tries      // contents of tries.json that could not be written, by release
	statementTimes map[attest.Digest]time.Time  // times of recent statements, by release; nil until recent is called
}

const (
	taskFile     = "task.json"
	voteFile     = "vote.json"
	receiptFile  = "receipt.json"
	outputsDir   = "out"
	evidenceDir  = "evidence"
	inputsFile   = "inputs.json"
	logFile      = "log"
	uploadedFile = "uploaded"

	spoolMode = 0o700
	fileMode  = 0o600
)

// OpenSpool opens or creates the spool in dir, locks it, and loads the unfinished work. It
// fails if the spool is already in use, or if a file that it loads is damaged.
func OpenSpool(dir string) (*Spool, error) {
	if err := makePrivate(dir); err != nil {
		return nil, fmt.Errorf("opening spool: %w", err)
	}
	lock, err := durable.OpenAppend(filepath.Join(dir, "lock"), fileMode)
	if errors.Is(err, durable.ErrInUse) {
		return nil, fmt.Errorf("opening spool %s: %w; each rebuilder requires its own spool", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("opening spool: %w", err)
	}
	s := &Spool{dir: dir, lock: lock, pending: map[attest.Digest]pending{}, messages: map[attest.Digest]attest.Digest{}, unpublished: map[attest.Digest]bool{}, omitted: map[attest.Digest]attest.Digest{}, unwritten: map[attest.Digest]tries{}}
	s.results = map[attest.Digest]keptResult{}
	if err := errors.Join(s.releaseSpare(), s.removeIncomplete(), s.each(s.load)); err != nil {
		return nil, errors.Join(fmt.Errorf("opening spool %s: %w", dir, err), lock.Close())
	}
	return s, nil
}

// makePrivate creates dir if necessary, and makes it accessible only to its owner.
func makePrivate(dir string) error {
	if err := os.MkdirAll(dir, spoolMode); err != nil {
		return err
	}
	if err := os.Chmod(dir, spoolMode); err != nil {
		return err
	}
	return durable.SyncDirectory(filepath.Dir(filepath.Clean(dir)))
}

// Close releases the spool for other processes.
func (s *Spool) Close() error { return s.lock.Close() }

// load reads the unfinished work of a release: its complaint, its result, and a statement without a receipt.
func (s *Spool) load(release attest.Digest) error {
	if err := s.loadComplaint(release); err != nil {
		return err
	}
	if err := s.loadResult(release); err != nil {
		return err
	}
	if hasReceipt, err := s.has(release, receiptFile); hasReceipt || err != nil {
		return err
	}
	v, err := s.Message(release)
	if errors.Is(err, fs.ErrNotExist) {
		// There is no statement yet. Read the task only to detect damage early.
		_, err = s.Task(release)
		return err
	}
	if err != nil {
		return err
	}
	// The zero time makes the statement due for resending at once.
	s.markPending(release, v, time.Time{})
	return nil
}

// Replay marks all statements in the spool as pending again. The agent then requests their
// receipts, and resends those that the coordinator does not know. Use it after the
// coordinator was restored from a backup.
func (s *Spool) Replay() error {
	return s.each(func(release attest.Digest) error {
		v, err := s.Message(release)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		s.markPending(release, v, time.Time{})
		return nil
	})
}

// Begun reports whether the spool has the task of release, which [Spool.Start] stores.
func (s *Spool) Begun(release attest.Digest) (bool, error) { return s.has(release, taskFile) }

// Start durably records that release is being built, and removes the result and outputs of
// an earlier try. It returns an error if the release has a final statement.
func (s *Spool) Start(release attest.Digest, task bus.Task) error {
	if _, hasFinal, err := s.LastWord(release); err != nil {
		return err
	} else if hasFinal {
		return fmt.Errorf("release %s has a final statement and is never built again", release)
	}
	if err := os.RemoveAll(s.path(release, resultFile)); err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	for _, name := range []string{outputsDir, evidenceDir} {
		if err := errors.Join(os.RemoveAll(s.path(release, name)), os.MkdirAll(s.path(release, name), spoolMode)); err != nil {
			return fmt.Errorf("spool: %w", err)
		}
	}
	begun, err := s.Begun(release)
	if err != nil {
		return err
	}
	// The task is already stored, so this is a retry. The flag Running lets
	// [Spool.Interrupted] detect a crash during the retry.
	if begun {
		t, err := s.tries(release)
		if err != nil {
			return err
		}
		t.Running = true
		return s.putTries(release, t)
	}
	data, err := bus.EncodeTask(task)
	if err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	return s.write(release, taskFile, data)
}

// Task returns the task of a release that was started.
func (s *Spool) Task(release attest.Digest) (bus.Task, error) {
	return read(s, release, taskFile, func(data []byte) (bus.Task, error) {
		t, err := bus.DecodeTask(data)
		if err == nil && t.Opening.Digest() != release {
			err = errors.New("it holds the task of another release")
		}
		return t, err
	})
}

// Outputs returns the directory for the copies of a release's outputs.
func (s *Spool) Outputs(release attest.Digest) string { return s.path(release, outputsDir) }

// Evidence returns the directory for the files that document a release's build, such as its
// .buildinfo.
func (s *Spool) Evidence(release attest.Digest) string { return s.path(release, evidenceDir) }

// Log creates the file for a release's build log.
func (s *Spool) Log(release attest.Digest) (*os.File, error) {
	// An existing file may be a hard link to the log of an earlier attempt, so do not
	// truncate it.
	if err := unix.Unlink(s.path(release, logFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("removing the log of an earlier build: %w", err)
	}
	return os.OpenFile(s.path(release, logFile), os.O_CREATE|os.O_RDWR|os.O_TRUNC|unix.O_NOFOLLOW, fileMode)
}

// PutInputs stores a release's input manifest, whose digest is in the release's statement.
func (s *Spool) PutInputs(release attest.Digest, in backend.Inputs) error {
	data, err := in.Encode()
	if err != nil {
		return err
	}
	return s.write(release, inputsFile, data)
}
