package rebuilder

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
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

// removedPrefix marks a release's directory that is being removed. The [Spool] keeps each
// release's task and statement as files in one such directory. If they were deleted in
// place, a crash could leave a task without its statement, as if a build had been
// interrupted.
const removedPrefix = ".removed-"

func (s *Spool) path(release attest.Digest, name ...string) string {
	return filepath.Join(append([]string{s.dir, release.String()}, name...)...)
}

// has reports whether the named file of release exists. An I/O error is returned rather
// than treated as absence, which could make the agent build a release twice.
func (s *Spool) has(release attest.Digest, name string) (bool, error) {
	_, err := os.Lstat(s.path(release, name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading spool: %w", err)
	}
	return true, nil
}

// read reads and parses the named file of release. If the file does not exist, the error is
// fs.ErrNotExist. Any other error tells the operator how to recover.
func read[T any](s *Spool, release attest.Digest, name string, parse func([]byte) (T, error)) (T, error) {
	data, err := os.ReadFile(s.path(release, name))
	if errors.Is(err, fs.ErrNotExist) {
		var none T
		return none, err
	}
	v, parseErr := parse(data)
	if err = errors.Join(err, parseErr); err != nil {
		return v, fmt.Errorf("%s of release %s is damaged: %w; restore it from a backup or, when the release's deadline has passed, move the directory %s out of the spool",
			name, release, err, s.path(release))
	}
	return v, nil
}

// each calls f for every release whose task is stored. It continues after errors, and
// returns them joined.
func (s *Spool) each(f func(attest.Digest) error) error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("reading spool: %w", err)
	}
	var errs []error
	for _, e := range entries {
		release, err := attest.ParseDigest(e.Name())
		if err != nil || !e.IsDir() {
			continue
		}
		begun, err := s.Begun(release)
		if err == nil && begun {
			err = f(release)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// removeIncomplete removes the directories that a crash left behind while a release was
// being started or removed.
func (s *Spool) removeIncomplete() error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("reading spool: %w", err)
	}
	for _, e := range entries {
		release, err := attest.ParseDigest(e.Name())
		incomplete := strings.HasPrefix(e.Name(), removedPrefix)
		if err == nil && e.IsDir() {
			begun, err := s.Begun(release)
			if err != nil {
				return err
			}
			incomplete = !begun
		}
		if !incomplete {
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.dir, e.Name())); err != nil {
			return fmt.Errorf("clearing spool: %w", err)
		}
	}
	return nil
}

// remove deletes the directory of release. It renames the directory first, so that the
// removal is atomic even across a crash.
func (s *Spool) remove(release attest.Digest) error {
	s.clearPending(release)
	s.clearOmitted(release)
	doomed := filepath.Join(s.dir, removedPrefix+release.String())
	if err := os.Rename(s.path(release), doomed); err != nil {
		return err
	}
	return errors.Join(durable.SyncDirectory(s.dir), os.RemoveAll(doomed))
}

// write atomically and durably writes the named file of release.
func (s *Spool) write(release attest.Digest, name string, data []byte) error {
	if err := errors.Join(durable.Replace(s.path(release, name), data, fileMode), durable.SyncDirectory(s.dir)); err != nil {
		return fmt.Errorf("writing %s of release %s to the spool: %w", name, release, err)
	}
	return nil
}
