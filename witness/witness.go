package witness

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// MaxLogs bounds the logs that one witness cosigns.
const MaxLogs = 1024

// The errors with which [Witness.AddCheckpoint] refuses a request under C2SP tlog-witness.
// A refused checkpoint is not cosigned. Except after ErrConflict and ErrClock, retrying
// does not help.
var (
	// ErrMalformed means that the request is invalid: for example, it cannot be parsed, or
	// its old size exceeds the size of its checkpoint.
	ErrMalformed = errors.New("request is malformed")
	// ErrUnknownLog means that the witness is not configured for the checkpoint's origin.
	ErrUnknownLog = errors.New("log is not known to this witness")
	// ErrUnsigned means that the checkpoint has no valid signature by a known key of the
	// log.
	ErrUnsigned = errors.New("checkpoint is not signed by the log")
	// ErrConflict means that the request's old size is not the size of the last cosigned
	// checkpoint. See [Conflict].
	ErrConflict = errors.New("old size is not the last one cosigned")
	// ErrInconsistent means that the request does not prove that its checkpoint extends the
	// last cosigned one. Since the log signed the checkpoint, this may indicate a fork.
	ErrInconsistent = errors.New("checkpoint does not continue the last one cosigned")
	// ErrClock means that this machine's clock is behind the time of the log's last
	// cosignature.
	ErrClock = errors.New("clock went back")
)

// Conflict is an [ErrConflict] with the size that the next proof must start from.
type Conflict struct{ Size int64 }

func (c Conflict) Error() string {
	return fmt.Sprintf("old size is not the last one cosigned, which is %d", c.Size)
}

// Is reports whether target is [ErrConflict].
func (Conflict) Is(target error) bool { return target == ErrConflict }

// Log is the key of a log, with the log's origin.
type Log struct {
	Origin string // first line of its checkpoints
	Key    attest.VerifierKey
}

// Config configures a [Witness].
type Config struct {
	// Key is the witness's signing key. Its algorithm must be one for cosignatures.
	Key attest.SigningKey
	// Logs are the keys of the logs to cosign. The name of each key is its log's origin. A
	// log has two keys while it rotates its key.
	Logs []attest.VerifierKey
	// Others are further logs to cosign, whose key name differs from their origin.
	Others []Log
	// Dir is the directory that [Create] made.
	Dir string
	// Now is the clock; nil means the machine's.
	Now    func() time.Time
	Logger *slog.Logger // nil discards
}

// Witness cosigns the checkpoints of logs. It is safe for concurrent use.
type Witness struct {
	key     attest.SigningKey
	state   *stateDir
	logs    map[string]*logState // by origin
	byHash  map[string]*logState // by originHash
	now     func() time.Time
	log     *slog.Logger
	metrics *metrics
}

// logState is the witness's state for one log. mu is held from reading the last cosigned
// checkpoint until the next one is on disk.
type logState struct {
	origin string
	keys   []attest.VerifierKey

	mu     sync.Mutex
	loaded bool // the fields below match the disk
	// note is the last cosigned checkpoint with its signatures, or nil. last is that
	// checkpoint, parsed, and at is the time of its cosignature.
	note []byte
	last translog.Checkpoint
	at   attest.Time
}

// Open opens the directory that [Create] made, which is locked against other processes
// until Close.
func Open(c Config) (*Witness, error) {
	if !c.Key.Algorithm().Cosigns() {
		return nil, fmt.Errorf("witness key of %q is %v, must be %v or %v", c.Key.Name(), c.Key.Algorithm(), attest.Cosignature, attest.CosignatureMLDSA44)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	w := &Witness{key: c.Key, logs: map[string]*logState{}, byHash: map[string]*logState{}, now: c.Now, log: c.Logger, metrics: newMetrics()}
	logs := slices.Clone(c.Others)
	for _, k := range c.Logs {
		logs = append(logs, Log{k.Name(), k})
	}
	for _, l := range logs {
		if err := w.addLog(l); err != nil {
			return nil, err
		}
	}
	if len(w.logs) == 0 || len(w.logs) > MaxLogs {
		return nil, fmt.Errorf("%d logs are configured, expected 1 to %d", len(w.logs), MaxLogs)
	}
	var err error
	if w.state, err = openStateDir(c.Dir, c.Key.VerifierKey); err != nil {
		return nil, err
	}
	for _, l := range w.logs {
		if err := w.loadLast(l); err != nil {
			return nil, errors.Join(err, w.Close())
		}
	}
	return w, nil
}

// Close releases the directory for other processes. Call it after the server has stopped.
func (w *Witness) Close() error { return w.state.close() }

func (w *Witness) addLog(log Log) error {
	origin, key := log.Origin, log.Key
	if origin == "" || strings.ContainsFunc(origin, unicode.IsControl) {
		return fmt.Errorf("origin %q of the log with key %q is empty or contains a control character", origin, key.Name())
	}
	if key.Algorithm() != attest.Ed25519 {
		return fmt.Errorf("key of log %q is %v, must be %v", origin, key.Algorithm(), attest.Ed25519)
	}
	l := w.logs[origin]
	if l == nil {
		l = &logState{origin: origin}
		w.logs[origin], w.byHash[originHash(origin)] = l, l
	}
	if slices.ContainsFunc(l.keys, func(k attest.VerifierKey) bool { return k.ID() == key.ID() }) {
		return fmt.Errorf("key of log %q is listed twice", origin)
	}
	l.keys = append(l.keys, key)
	return nil
}

// loadLast loads the last cosigned checkpoint of l from disk, unless it is loaded. For a
// log that was never cosigned, it uses the empty tree.
func (w *Witness) loadLast(l *logState) error {
	if l.loaded {
		return nil
	}
	note, c, at, err := w.state.load(l.origin)
	if err != nil {
		return err
	}
	if note == nil {
		// The root of the empty tree is the hash of no bytes.
		c = translog.Checkpoint{Origin: l.origin, Root: tlog.Hash(attest.SHA256(nil))}
	}
	l.note = note
	l.last = c
	l.at = at
	l.loaded = true
	w.metrics.update(l)
	return nil
}

// AddCheckpoint handles the body of an add-checkpoint request. It verifies the checkpoint
// and its consistency proof, stores the checkpoint on disk, and returns the cosignature as
// a signature line. An error that wraps none of this package's errors is a fault of this
// machine.
func (w *Witness) AddCheckpoint(body []byte) ([]byte, error) {
	r, err := translog.ParseAddCheckpoint(body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	l := w.logs[translog.Origin(r.Checkpoint)]
	if l == nil {
		return nil, ErrUnknownLog
	}
	c, err := translog.OpenForeign(r.Checkpoint, l.origin, l.keys...)
	switch {
	case errors.Is(err, attest.ErrBadSignature):
		return nil, fmt.Errorf("%w: %w", ErrUnsigned, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	case r.Old > c.Size:
		return nil, fmt.Errorf("%w: old size %d, checkpoint of size %d", ErrMalformed, r.Old, c.Size)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return w.cosign(l, r, c)
}

// cosign checks that c, the checkpoint of r, extends the last cosigned checkpoint of l, and
// then cosigns and stores it. The caller holds l.mu, which makes these steps atomic.
func (w *Witness) cosign(l *logState, r translog.AddCheckpoint, c translog.Checkpoint) ([]byte, error) {
	if err := w.loadLast(l); err != nil {
		return nil, err
	}
	if r.Old != l.last.Size {
		return nil, Conflict{l.last.Size}
	}
	if err := translog.CheckConsistency(r.Proof, c, l.last); err != nil {
		w.reportPossibleFork(l, r, c, err)
		return nil, fmt.Errorf("%w: %w", ErrInconsistent, err)
	}
	now := attest.At(w.now())
	if now < l.at {
		return nil, fmt.Errorf("%w: it is %v, the last cosignature is dated %v", ErrClock, now, l.at)
	}

	// Cosign, and build the note to store. It has only the log's signatures and this
	// cosignature, because anyone could have added other signature lines.
	line, err := translog.Cosign(r.Checkpoint, w.key, now)
	if err != nil {
		return nil, err
	}
	note, err := translog.Prune(r.Checkpoint, l.keys...)
	if err != nil {
		return nil, err
	}
	note = append(note, line...)
	if len(note) > translog.MaxCheckpoint {
		return nil, fmt.Errorf("%w: checkpoint leaves no room for a cosignature", ErrMalformed)
	}
	// Store the note before the cosignature is returned. Otherwise a crash could make the
	// witness forget it, and cosign another history.
	l.loaded = false // if the write fails, the next request reloads from disk
	if err := w.state.store(l.origin, note); err != nil {
		return nil, err
	}
	l.note = note
	l.last = c
	l.at = now
	l.loaded = true
	w.metrics.update(l)
	return line, nil
}

// reportPossibleFork logs and counts c, a checkpoint that the log signed but that failed
// the consistency check.
//
// Anyone can replay a signed checkpoint with a bogus proof and extra signature lines. So it
// ignores the cases that cannot be a fork: c is the last cosigned checkpoint, or c has
// entries and the last tree was empty. It also strips the signature lines that are not the
// log's before it logs the request.
func (w *Witness) reportPossibleFork(l *logState, r translog.AddCheckpoint, c translog.Checkpoint, reason error) {
	if c == l.last || l.last.Size == 0 && c.Size > 0 {
		return
	}
	w.metrics.contradictions.WithLabelValues(l.origin).Inc()
	if pruned, err := translog.Prune(r.Checkpoint, l.keys...); err == nil {
		r.Checkpoint = pruned
	}
	w.log.Error("inconsistent checkpoint refused, possible fork", slog.String("request", string(r.Marshal())), slog.Any("reason", reason))
}

// newest returns the last cosigned checkpoint of the log whose [originHash] is hash, or nil
// if there is none.
func (w *Witness) newest(hash string) ([]byte, error) {
	l := w.byHash[hash]
	if l == nil {
		return nil, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := w.loadLast(l); err != nil {
		return nil, err
	}
	return l.note, nil
}
