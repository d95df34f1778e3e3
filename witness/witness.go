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

// The refusals of C2SP tlog-witness. What is refused is never cosigned; all but
// ErrConflict and ErrClock are permanent: sending the same request again does not help.
var (
	// ErrMalformed: the request cannot be parsed, or its old size is above the size of its checkpoint.
	ErrMalformed = errors.New("request is malformed")
	// ErrUnknownLog: the origin is not of a log that this witness cosigns.
	ErrUnknownLog = errors.New("log is not known to this witness")
	// ErrUnsigned: the checkpoint has no valid signature by a known key of the log.
	ErrUnsigned = errors.New("checkpoint is not signed by the log")
	// ErrConflict: the old size is not the last one cosigned. See [Conflict].
	ErrConflict = errors.New("old size is not the last one cosigned")
	// ErrInconsistent: the checkpoint does not provably continue the last one
	// cosigned. Since the log signed it, this points to a fork.
	ErrInconsistent = errors.New("checkpoint does not continue the last one cosigned")
	// ErrClock: this machine's clock is behind its last cosignature.
	ErrClock = errors.New("clock went back")
)

// Conflict is an [ErrConflict] with the size that the next proof must start from.
type Conflict struct{ Size int64 }

func (c Conflict) Error() string {
	return fmt.Sprintf("old size is not the last one cosigned, which is %d", c.Size)
}

// Is reports that a Conflict is an ErrConflict.
func (Conflict) Is(target error) bool { return target == ErrConflict }

// Log is the key of a log, with the log's origin.
type Log struct {
	Origin string // first line of its checkpoints
	Key    attest.VerifierKey
}

// Config is what a witness is made of.
type Config struct {
	// Key is the witness's own, of a type that cosigns.
	Key attest.SigningKey
	// Logs are the keys of the logs that are cosigned, each named by its log's
	// origin. A log that changes its key has two for a time.
	Logs []attest.VerifierKey
	// Others are keys of logs too, but named otherwise than the log's origin.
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
	byHash  map[string]*logState // by the name over HTTP
	now     func() time.Time
	log     *slog.Logger
	metrics *metrics
}

// logState is one log. Its lock is held from reading what was cosigned last
// until the next one is on the disk.
type logState struct {
	origin string
	keys   []attest.VerifierKey

	mu     sync.Mutex
	loaded bool // what follows is what the disk holds
	note   []byte
	last   translog.Checkpoint
	at     attest.Time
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

// loadLast reads what was cosigned last, if that is not known.
func (w *Witness) loadLast(l *logState) error {
	if l.loaded {
		return nil
	}
	note, c, at, err := w.state.load(l.origin)
	if err != nil {
		return err
	}
	if note == nil {
		c = translog.Checkpoint{Origin: l.origin, Root: tlog.Hash(attest.SHA256(nil))}
	}
	l.note = note
	l.last = c
	l.at = at
	l.loaded = true
	w.metrics.update(l)
	return nil
}

// AddCheckpoint checks a request, remembers its checkpoint and returns the
// cosignature: a signature line. Errors other than the refusals above are
// faults of this machine.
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

// cosign does the part that is atomic for a log.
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
	l.loaded = false // until the disk has it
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

// reportPossibleFork notes a checkpoint that may prove a fork, since the log signed it and
// it was not shown to continue the last one. Anybody can send again what the log
// has signed, with a proof that is none and with lines behind it: so what any tree
// continues is left out, and of the checkpoint only what the log signed is kept.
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

// newest returns the last checkpoint of a log that was cosigned, by the log's
// name over HTTP; nil if there is none.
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
