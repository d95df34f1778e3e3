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

// Spool stores an agent's tasks and statements on disk, one directory per release:
//
//	<release id>/task.json      the task, made durable before the build begins
//	<release id>/result.json    what the build gave, unsigned, while a statement may be made of it
//	<release id>/vote.json      the newest sealed statement, with its artifact list
//	<release id>/tries.json     builds that a fault of the machine ended
//	<release id>/receipt.json   the coordinator's receipt or rejection
//	<release id>/decision.json  a decision that does not list the statement
//	<release id>/complaint.json the complaint about that, with its proof
//	<release id>/published.json where the log shows the complaint
//	<release id>/out/           the outputs
//	<release id>/evidence/, inputs.json, log   what explains them
//	<release id>/uploaded       an empty file, if the coordinators have taken outputs
//	late/<release id>           the task of a decided release that is not built yet
//	policies/                   the policies that the agent knows
//	spare                       holds the space that the next start needs
//	agent                       the agent's name in heartbeats
//
// The statement in vote.json is final if it is a vote, or says
// that the source does not build or takes too long. A final statement is never replaced,
// and its release is never built again. A vote is sent only after it is stored here. So an
// agent cannot send votes for two sets of one release. A statement about a fault of the
// machine is not final: the next statement replaces it.
//
// The contents are secret until the release is decided, so only the agent's user can read
// the directory.
type Spool struct {
	dir  string
	lock *durable.Locked

	policyMu    sync.Mutex // of policies, one at a time
	statementMu sync.Mutex // changes of a release's statement or its receipt, which belong together

	mu          sync.Mutex
	pending     map[attest.Digest]pending       // by statement, without receipt
	messages    map[attest.Digest]attest.Digest // message → statement, of the same
	omitted     map[attest.Digest]attest.Digest // statement → release whose decision does not list it
	unpublished map[attest.Digest]bool          // releases with a complaint that the log does not show

	results        map[attest.Digest]keptResult // by request
	unwritten      map[attest.Digest]tries      // that could not be written
	statementTimes map[attest.Digest]time.Time  // when the recent statements were made; nil unless somebody asks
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

// OpenSpool opens or creates a spool that nobody else has open. A file that
// cannot be read is an error that names it and its release.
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

// makePrivate makes dir, or closes to others what is there already.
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
	if answered, err := s.has(release, receiptFile); answered || err != nil {
		return err
	}
	v, err := s.Message(release)
	if errors.Is(err, fs.ErrNotExist) {
		_, err = s.Task(release)
		return err
	}
	if err != nil {
		return err
	}
	s.markPending(release, v, time.Time{})
	return nil
}

// Replay makes the agent ask again for the receipts of all statements that the
// spool holds, and so send those again that the coordinator does not know. It
// is for a coordinator that was restored from a backup.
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

// Begun tells whether a release was started here before, now or before a restart.
func (s *Spool) Begun(release attest.Digest) (bool, error) { return s.has(release, taskFile) }

// Start makes durable that a release is being built, and removes what an
// earlier try left. It refuses a release that has a final statement.
func (s *Spool) Start(release attest.Digest, task bus.Task) error {
	if _, said, err := s.LastWord(release); err != nil {
		return err
	} else if said {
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

// Evidence returns the directory for what the build left to explain them.
func (s *Spool) Evidence(release attest.Digest) string { return s.path(release, evidenceDir) }

// Log creates the file for a release's build log.
func (s *Spool) Log(release attest.Digest) (*os.File, error) {
	// The file that is there may be linked to the log of an earlier attempt.
	if err := unix.Unlink(s.path(release, logFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("removing the log of an earlier build: %w", err)
	}
	return os.OpenFile(s.path(release, logFile), os.O_CREATE|os.O_RDWR|os.O_TRUNC|unix.O_NOFOLLOW, fileMode)
}

// PutInputs keeps a release's input manifest, whose digest its statement holds.
func (s *Spool) PutInputs(release attest.Digest, in backend.Inputs) error {
	data, err := in.Encode()
	if err != nil {
		return err
	}
	return s.write(release, inputsFile, data)
}
