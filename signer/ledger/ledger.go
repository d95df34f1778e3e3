package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// followWait is how long one request to the reader waits for new entries.
	followWait = 20 * time.Second
	// firstPause and longPause bound the pauses after a failed request.
	firstPause = 100 * time.Millisecond
	longPause  = 10 * time.Second
	// maxOwn is the maximum number of log leaves that [Ledger.Own] records.
	maxOwn = 1 << 16

	directoryMode = 0o700
)

// Config configures a [Ledger].
type Config struct {
	// Directory is where the ledger keeps its file. [Open] creates it if it is missing.
	Directory string
	// Trust is a chain of policies that ends with the pinned policy, the one that the
	// operator trusts from the start. The ledger extends the chain from the log, and no
	// other code may. A different policy of the same chain can be pinned at each start.
	Trust *policy.Chain
	// NextLog is the origin (name) of a log with which the admins have replaced the old
	// one, for example after restoring a backup. The ledger may follow that log although it
	// lacks entries which the ledger has verified; see [ErrNextLog]. NextLog can be empty.
	NextLog string
	Reader  Reader
	Log     *slog.Logger // nil discards
}

// Ledger is a verified copy of the log's state. A [translog.Follower] turns each entry into
// a fact (the entry's meaning) and holds the resulting state in memory. The ledger appends
// the facts to its file. It is safe for concurrent use.
type Ledger struct {
	directory      string
	allowedNextLog string // [Config].NextLog
	reader         Reader
	log            *slog.Logger
	metrics        *metrics
	observer       Observer // may be nil

	// sem is the lock for the fields below it. It is a channel so that a caller can stop
	// waiting.
	sem      chan struct{}
	broken   error // permanent error: a fork, an unconfirmed next log, or a failed write
	pinned   *policy.Version
	head     head // the file's first line; zero while the file is empty
	follower *translog.Follower
	file     *file
	note     []byte      // the newest verified checkpoint, as a signed note
	seen     attest.Time // when its witnesses saw it; zero without witnesses
	awaited  awaited     // what the log must show again before Ask provides a view
	lost     *lost       // what earlier logs had and this one lacks; nil until the log is read to its end

	haltedMu sync.Mutex
	halted   error // why the ledger has halted, or nil

	ownMu sync.Mutex
	// own holds the leaf hashes that [Ledger.Own] has recorded.
	own map[attest.Digest]struct{}
}

// Open reads the ledger's file. If an earlier run has found a fork, Open loads nothing and
// returns a halted ledger, whose Ask and Ready report the fork.
func Open(c Config) (*Ledger, error) {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	l := &Ledger{
		directory: c.Directory, allowedNextLog: c.NextLog, reader: c.Reader, log: c.Log, metrics: newMetrics(), sem: make(chan struct{}, 1),
		pinned: c.Trust.Newest(), own: map[attest.Digest]struct{}{},
	}
	l.resetFollower(c.Trust)
	if err := os.MkdirAll(c.Directory, directoryMode); err != nil {
		return nil, fmt.Errorf("opening the signer's ledger: %w", err)
	}
	path := filepath.Join(c.Directory, logName)
	begun, err := Begun(c.Directory)
	if err != nil {
		return nil, fmt.Errorf("opening the signer's ledger: %w", err)
	}
	l.file, err = openFile(path)
	if err != nil {
		return nil, fmt.Errorf("opening the signer's ledger: %w", err)
	}
	l.broken = checkForked(c.Directory)
	if l.broken != nil {
		l.setHalted(l.broken)
		return l, nil //nolint:nilerr // A halted signer still runs, so that it can say why it has halted.
	}
	if err := l.loadState(begun); err != nil {
		if errors.Is(err, policy.ErrOtherChain) {
			err = withAdvice(err)
		} else {
			err = fmt.Errorf("%w; remove the ledger, and the signer reads the log again from its first entry", err)
		}
		return nil, errors.Join(fmt.Errorf("reading the signer's ledger %s: %w", path, err), l.Close())
	}
	return l, nil
}

// Begun reports whether directory holds a ledger's file.
func Begun(directory string) (bool, error) {
	_, err := os.Lstat(filepath.Join(directory, logName))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// resetFollower drops all entries from memory, and keeps only a chain of policies.
func (l *Ledger) resetFollower(chain *policy.Chain) {
	l.follower = translog.NewFollower(chain)
	l.follower.Trust(l.isOwn)
	l.lost = nil
}

// Observer is notified of each valid entry when the ledger reads it from the log, but not
// when it loads the entry from its file. The entry's checkpoint is not confirmed yet at
// that point. NoteEntry runs while the ledger is locked, and must not call the ledger.
type Observer interface {
	NoteEntry(log *translog.Follower, fact *translog.Fact, statement *attest.Envelope)
}

// Observe sets the observer. Call it before the ledger is used.
func (l *Ledger) Observe(o Observer) { l.observer = o }

// Close releases the file. Everything that the ledger has verified is on disk already.
func (l *Ledger) Close() error { return l.file.close() }

// loadState reads the files that earlier runs have left. begun is true if the ledger's file
// existed.
func (l *Ledger) loadState(begun bool) error {
	if err := l.loadAwaited(begun); err != nil {
		return err
	}
	if err := l.discardOldForm(); err != nil {
		return err
	}
	return l.loadFile()
}

// loadFile loads the ledger's file into memory. If an earlier run may have misinterpreted
// an entry, loadFile empties the file, so that the ledger reads the log again.
func (l *Ledger) loadFile() error {
	began := time.Now()
	var rejectedPolicy, hasForeign, mayLackApproval bool
	tornBytes, err := l.file.load(func(record line) error {
		switch {
		case record.Head != nil:
			l.head = *record.Head
			if l.head.Form < oldestKeptForm || l.head.Form > fileForm {
				return fmt.Errorf("it is of form %d, expected form %d", l.head.Form, fileForm)
			}
			return nil
		case record.Fact != nil:
			rejectedPolicy = rejectedPolicy || record.Fact.MayBePolicy()
			hasForeign = hasForeign || record.Fact.Kind == translog.KindForeign
			mayLackApproval = mayLackApproval || record.Fact.MayBeNewerApproval()
			return l.follower.Learn(*record.Fact)
		case record.Proof != nil:
			return l.loadCheckpoint(record.Proof.Checkpoint)
		}
		return errors.New("empty record")
	})
	if err != nil {
		return err
	}
	// A foreign entry is one that could not be authenticated as a party's statement. An
	// earlier version of this program, which wrote a lower format version (Form), knew
	// fewer kinds of entries, and may have recorded a valid revocation as foreign.
	mayLackEntry := hasForeign && l.head.Form < fileForm
	// An entry that was rejected under another pinned policy may be the policy that is
	// pinned now, if the follower has not yet found that policy in the log.
	mayLackPin := rejectedPolicy && l.head.Pinned != l.pinned.Digest && l.follower.Pending() != nil
	// mayLackApproval is set if an earlier version of this program, which knew fewer
	// types of approvals, has rejected one.
	if mayLackEntry || mayLackApproval || mayLackPin {
		// Read the log again, and provide no view until it has reached the old checkpoint.
		if err := l.awaitAgain(l.note); err != nil {
			return err
		}
		return l.restart()
	}
	c := l.follower.Confirmed()
	l.metrics.size.Set(float64(c.Size))
	l.metrics.seen.Set(float64(l.seen))
	l.log.Info("ledger read", slog.Int64("size", c.Size), slog.Int64("torn_bytes", tornBytes), slog.Duration("took", time.Since(began)))
	return nil
}

// loadCheckpoint applies a checkpoint from the ledger's file. It does not check the log's
// signature, because the ledger did so before it wrote the checkpoint.
func (l *Ledger) loadCheckpoint(note []byte) error {
	c, err := translog.ReadForeign(note)
	if err != nil {
		return err
	}
	if err := l.follower.Advance(c); err != nil {
		return err
	}
	l.note = note
	// If the cosignatures do not satisfy the policy in force, the time stays unknown
	// (zero).
	l.seen, _ = l.witnessedAt(note, l.follower.InForce())
	return nil
}

// Run follows the log until ctx is done, and then returns nil. It returns an error if the
// file cannot be written, and retries other errors with backoff. After [ErrForked],
// [ErrNextLog] or [ErrUnreadablePolicy] it only waits for ctx, so that metrics and
// readiness keep showing why the ledger has halted.
func (l *Ledger) Run(ctx context.Context) error {
	pauses := retry.Pauses{First: firstPause, Longest: longPause}
	for ctx.Err() == nil {
		err := l.follow(ctx)
		switch {
		case ctx.Err() != nil:
		case err == nil:
			pauses.Reset()
		case errors.Is(err, ErrForked), errors.Is(err, ErrNextLog), errors.Is(err, ErrUnreadablePolicy):
			l.log.ErrorContext(ctx, "halted until an operator has investigated", slog.Any("reason", err))
			<-ctx.Done()
		case l.brokenError() != nil:
			return l.brokenError()
		default:
			l.metrics.interruptions.Inc()
			pause := pauses.Next()
			l.log.WarnContext(ctx, "reading the log failed, retrying", slog.Duration("pause", pause), slog.Any("reason", err))
			_ = retry.Sleep(ctx, pause) // the loop ends with ctx
		}
	}
	return nil
}

// follow waits up to followWait for new entries, and then catches up with the log.
func (l *Ledger) follow(ctx context.Context) error {
	if err := l.lock(ctx); err != nil {
		return err
	}
	from := l.follower.Size()
	l.unlock()
	// The ledger is unlocked during this wait, so that it does not block callers of Ask.
	response, err := l.fetch(ctx, from, followWait)
	if err != nil {
		return err
	}
	if err := l.lock(ctx); err != nil {
		return err
	}
	defer l.unlock()
	return l.catchUp(ctx, response)
}

// View is the ledger's state while it is locked. It is valid only inside the callbacks of
// [Ledger.Ask].
type View struct {
	*translog.Follower

	// Seen is when the witnesses saw the newest verified checkpoint, or zero if the policy
	// has no witnesses.
	Seen attest.Time

	lost *lost
}

// Ask catches up with the newest checkpoint that the reader serves, and calls use with a
// view of the log. If ready is not nil and returns false, Ask waits for further entries
// until ready returns true or wait has passed, and then calls use either way.
//
// The ledger is locked while ready and use run, so they must be quick and must not keep the
// view. Ask returns the error from use, or the reason why it has no verified view, such as
// [ErrForked].
func (l *Ledger) Ask(ctx context.Context, wait time.Duration, ready func(View) bool, use func(View) error) error {
	deadline := time.Now().Add(wait)
	readyOrLate := func(v View) bool {
		return ready == nil || ready(v) || !time.Now().Before(deadline)
	}
	var response *readResponse
	for {
		from, done, err := l.askOnce(ctx, response, readyOrLate, use)
		if done || err != nil {
			return err
		}
		response, err = l.fetch(ctx, from, time.Until(deadline))
		if err != nil {
			return err
		}
	}
}

// askOnce catches up with the log, and calls use if the view is ready. Otherwise it returns the
// index of the next entry to wait for.
func (l *Ledger) askOnce(ctx context.Context, response *readResponse, ready func(View) bool, use func(View) error) (from int64, done bool, err error) {
	if err := l.lock(ctx); err != nil {
		return 0, false, err
	}
	defer l.unlock()
	if err := l.catchUp(ctx, response); err != nil {
		return 0, false, err
	}
	v := View{l.follower, l.seen, l.lost}
	if !ready(v) {
		return l.follower.Size(), false, nil
	}
	return 0, true, use(v)
}

// lock acquires the ledger's lock. If ctx ends before it gets the lock, or l.broken is set,
// it returns an error, and the caller does not hold the lock.
func (l *Ledger) lock(ctx context.Context) error {
	select {
	case l.sem <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if l.broken != nil {
		l.unlock()
		return l.broken
	}
	return nil
}

func (l *Ledger) unlock() { <-l.sem }

func (l *Ledger) brokenError() error {
	l.sem <- struct{}{}
	defer l.unlock()
	return l.broken
}

// Ready returns the reason why the ledger has halted, or nil.
func (l *Ledger) Ready(context.Context) error {
	l.haltedMu.Lock()
	defer l.haltedMu.Unlock()
	return l.halted
}

// setHalted records why the ledger has halted, for Ready and the metrics. A nil err ends
// the halt.
func (l *Ledger) setHalted(err error) {
	l.haltedMu.Lock()
	defer l.haltedMu.Unlock()
	l.halted = err
	l.metrics.setHalted(err)
}

// Own records the leaf of a statement that the signer itself has signed. The ledger can
// then skip verifying the statement's signature when it reads that leaf in the log.
func (l *Ledger) Own(leaf []byte) {
	l.ownMu.Lock()
	defer l.ownMu.Unlock()
	if len(l.own) >= maxOwn {
		// Most of these never reached the log. If one still does, the ledger verifies its signature.
		clear(l.own)
	}
	l.own[attest.Digest(translog.LeafHash(leaf))] = struct{}{}
}

// isOwn reports whether [Ledger.Own] has recorded the leaf with this hash, and deletes the
// record.
func (l *Ledger) isOwn(leaf attest.Digest) bool {
	l.ownMu.Lock()
	defer l.ownMu.Unlock()
	_, own := l.own[leaf]
	delete(l.own, leaf)
	return own
}

// Verified returns the newest checkpoint that the ledger has verified, or nil if there is
// none, and the newest policy that it knows. It also works while the ledger has halted, but
// returns no checkpoint if [Open] found a recorded fork and so loaded nothing. It fails
// only if ctx ends before it gets the ledger's lock.
func (l *Ledger) Verified(ctx context.Context) (checkpoint []byte, newest *policy.Version, err error) {
	select {
	case l.sem <- struct{}{}:
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	defer l.unlock()
	checkpoint = l.note
	// If the ledger has emptied its file and is reading the log again, the checkpoint from
	// before that is the newest until the ledger has caught up.
	if l.awaited.reached.Size > l.follower.Confirmed().Size {
		checkpoint = l.awaited.Checkpoint
	}
	return checkpoint, l.follower.Chain().Newest(), nil
}

// Revocations returns the revocations of signing certificates among the log entries that
// the ledger has read, without contacting a coordinator. It also works while the ledger has
// halted, but returns none if [Open] found a recorded fork and so loaded nothing. It fails
// only if ctx ends before it gets the ledger's lock.
func (l *Ledger) Revocations(ctx context.Context) ([]translog.RevocationFact, error) {
	select {
	case l.sem <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer l.unlock()
	return l.follower.Revocations(), nil
}

// Reader serves a log. The ledger does not trust it, and verifies whatever it returns.
type Reader interface {
	// Read returns the newest published checkpoint, or nil if there is none. It also returns
	// any number of the entries that the checkpoint covers, beginning at the index from. If
	// there is no such entry yet, Read waits for one, at most for the given time.
	Read(ctx context.Context, from int64, wait time.Duration) (checkpoint []byte, entries []translog.Entry, err error)
	// Policies returns the signed policies of the log, in any order. The ledger needs the
	// policies before the pinned policy to verify old entries.
	Policies(ctx context.Context) ([]*attest.Envelope, error)
}

// Bus is the part of the message bus that [OverBus] uses.
type Bus interface {
	ReadLog(ctx context.Context, q bus.LogRequest) (bus.LogReply, error)
	Policies(ctx context.Context, q bus.PolicyRequest) (bus.PolicyReply, error)
}

// OverBus returns a [Reader] that reads the log from the coordinators through b.
func OverBus(b Bus) Reader { return overBus{b} }

type overBus struct{ Bus }

// Read implements [Reader].
func (o overBus) Read(ctx context.Context, from int64, wait time.Duration) ([]byte, []translog.Entry, error) {
	seconds := min(int((wait+time.Second-1)/time.Second), bus.MaxLogWait)
	r, err := o.ReadLog(ctx, bus.LogRequest{From: from, WaitSeconds: seconds})
	if len(r.Checkpoint) == 0 { // the bus sends a missing checkpoint as an empty string
		r.Checkpoint = nil
	}
	return r.Checkpoint, r.Entries, err
}

// Policies implements [Reader].
func (o overBus) Policies(ctx context.Context) ([]*attest.Envelope, error) {
	r, err := o.Bus.Policies(ctx, bus.PolicyRequest{})
	return r.Policies, err
}
