package ledger

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/format/lostnames"
)

// prepare gets the ledger ready to read entries. It writes the first line of a new file.
// Until the log has reached the pinned policy (the one that the operator trusts), it also
// fetches the earlier policies, which show that the log's first entries belong to the same
// chain.
func (l *Ledger) prepare(ctx context.Context) error {
	if l.head.Form == 0 {
		l.head = head{Form: fileForm, Pinned: l.pinned.Digest}
		if err := l.markBrokenOn(l.file.write(line{Head: &l.head})); err != nil {
			return err
		}
	}
	if l.pinned.Previous.IsZero() {
		return nil // the pinned policy is the first
	}
	if l.follower.Size() > 0 && l.follower.Pending() == nil {
		return nil // the log has reached the pinned policy
	}
	all, err := l.reader.Policies(ctx)
	if err != nil {
		return fmt.Errorf("asking for the policies before the pinned one: %w", err)
	}
	if err := l.follower.Chain().Trace(policy.Among(all)); err != nil {
		err = withAdvice(err)
		l.setHalted(err)
		return err
	}
	return nil
}

// restart empties the ledger, so that it reads the log again from the first entry. It keeps the policies.
func (l *Ledger) restart() error {
	l.resetFollower(l.follower.Chain())
	l.head = head{}
	l.note = nil
	l.seen = 0
	return l.markBrokenOn(l.file.empty())
}

// readResponse is an unverified result of [Reader].Read for the index from. note is the
// signed checkpoint.
type readResponse struct {
	from    int64
	note    []byte
	entries []translog.Entry
}

// fetch requests the newest checkpoint and the entries from the index from on. It verifies
// nothing.
func (l *Ledger) fetch(ctx context.Context, from int64, wait time.Duration) (*readResponse, error) {
	note, entries, err := l.reader.Read(ctx, from, max(wait, 0))
	return &readResponse{from, note, entries}, err
}

// catchUp reads and verifies the log up to the newest published checkpoint. l.follower
// checks each entry and returns its meaning as a fact, which the ledger appends to its
// file.
//
// catchUp starts with the earlier response resp, unless resp is nil or the ledger has
// advanced since resp was fetched. The caller holds the ledger's lock.
func (l *Ledger) catchUp(ctx context.Context, resp *readResponse) error {
	if err := l.prepare(ctx); err != nil {
		return err
	}
	for {
		from := l.follower.Size()
		if resp == nil || resp.from != from {
			var err error
			resp, err = l.fetch(ctx, from, 0)
			if err != nil {
				return err
			}
		}
		done, err := l.applyResponse(ctx, resp)
		if done || err != nil {
			return err
		}
		if len(resp.entries) == 0 {
			err := fmt.Errorf("%w: entry %d is not served, though a checkpoint covers it", ErrMissingBody, l.follower.Size())
			l.setHalted(err)
			return err
		}
		resp = nil
	}
}

// applyResponse verifies and applies resp. It halts the ledger if resp reveals a fault or a
// local error occurs, and otherwise ends an earlier halt. done is true if the ledger now
// has every entry that the checkpoint in resp covers.
func (l *Ledger) applyResponse(ctx context.Context, resp *readResponse) (done bool, err error) {
	done, err = l.verifyResponse(ctx, resp)
	if done && err == nil {
		err = l.findLost()
	}
	// A log that looks forked or shorter may be a next log: a new log with a new key, which
	// the admins began after restoring a backup.
	if errors.Is(err, ErrForked) || errors.Is(err, ErrShrunk) {
		next, lookupErr := l.nextLogPolicy(ctx, resp.note)
		if lookupErr != nil {
			err = lookupErr
		} else if next != nil {
			err = l.changeLog(ctx, next)
			// changeLog has emptied the ledger, so read the next log from its start.
			if err == nil {
				return true, l.catchUp(ctx, nil)
			}
		}
	}
	if errors.Is(err, ErrForked) {
		err = l.recordFork(err, resp.note)
		l.broken = err
		l.log.ErrorContext(ctx, "log forked, nothing is decided or signed any more", slog.Any("reason", err))
	}
	// The ledger stores a policy that it cannot read, so that a coordinator cannot hide it later.
	unreadable, isUnreadable := errors.AsType[*policy.UnreadableError](err)
	if isUnreadable && l.awaited.Policy == nil {
		next := l.awaited
		next.Policy = unreadable.Envelope
		if err := l.markBrokenOn(l.storeAwaited(next)); err != nil {
			return false, err
		}
	}
	err = withAdvice(err)
	l.setHalted(err)
	return done, err
}

// verifyResponse refuses a checkpoint that is smaller than an earlier checkpoint, or
// contradicts it. It then appends the entries of resp, and confirms the checkpoint once
// the ledger has all its entries. done is false and err is nil if more entries must be
// fetched first.
func (l *Ledger) verifyResponse(ctx context.Context, resp *readResponse) (done bool, err error) {
	confirmed := l.follower.Confirmed()
	verifiedSize := l.largestVerified().Size
	if resp.note == nil {
		if verifiedSize > 0 {
			return false, fmt.Errorf("%w: no checkpoint is published, one of size %d was", ErrShrunk, verifiedSize)
		}
		return true, l.checkAwaited()
	}
	checkpoint, err := l.openNewest(ctx, resp.note)
	if err != nil {
		return false, err
	}
	// The reader may have served entries beyond the largest checkpoint that the ledger has confirmed.
	servedBefore := max(l.follower.Size(), verifiedSize)
	if checkpoint.Size < servedBefore {
		return false, fmt.Errorf("%w: the newest checkpoint has size %d, entries up to %d were served before; was the database restored?",
			ErrShrunk, checkpoint.Size, servedBefore)
	}
	if checkpoint.Size == confirmed.Size && checkpoint.Root != confirmed.Root {
		return false, fmt.Errorf("%w: two checkpoints of size %d with different roots", ErrForked, checkpoint.Size)
	}
	policyBefore := l.follower.Chain().Newest()
	if err := l.appendEntries(ctx, checkpoint.Size, resp.entries); err != nil {
		return false, err
	}
	// The checkpoint can be confirmed only when all its entries have been read.
	if l.follower.Size() != checkpoint.Size {
		return false, nil
	}
	if confirmed.Size > 0 && checkpoint.Origin != confirmed.Origin && checkpoint.Root != l.follower.Root() {
		// The checkpoint is of a next log, which may have put its policy at an index where
		// the ledger has read an entry of the old log.
		return false, fmt.Errorf("%w: log %s does not continue log %s", ErrForked, checkpoint.Origin, confirmed.Origin)
	}
	if err := l.confirmCheckpoint(checkpoint, resp.note, policyBefore); err != nil {
		return true, err
	}
	return true, l.checkAwaited()
}

// appendEntries passes the entries whose index is below size to the follower, and writes
// their facts to the file. If the ledger has emptied its file and is reading the log again,
// it stops at the size that it had verified before, and reports a fork if the root at that
// size has changed.
func (l *Ledger) appendEntries(ctx context.Context, size int64, entries []translog.Entry) error {
	firstIndex := l.follower.Size()
	reached := l.awaited.reached
	if firstIndex < reached.Size {
		// Stop at the size that was verified before, to compare the roots.
		size = reached.Size
	}
	for i, e := range entries {
		if e.Index >= size {
			entries = entries[:i]
			break
		}
	}
	// Append also returns the facts before an error, and the file must have them too.
	facts, err := l.follower.Append(entries)
	for i := range facts {
		f := &facts[i]
		if f.Problem != "" {
			l.metrics.problems.WithLabelValues(string(f.Kind)).Inc()
			l.log.WarnContext(ctx, "log entry is invalid and changes nothing", slog.Int64("index", firstIndex+int64(i)), slog.Any("kind", f.Kind), slog.String("reason", f.Problem))
		} else if l.observer != nil {
			l.observer.NoteEntry(l.follower, f, entries[i].Envelope)
		}
		if f.Late != "" {
			l.log.WarnContext(ctx, "decision was logged after its policy ended, nothing is signed on it", slog.Int64("index", firstIndex+int64(i)), slog.String("reason", f.Late))
		}
		if err := l.markBrokenOn(l.file.write(line{Fact: f})); err != nil {
			return err
		}
	}
	l.metrics.entries.Add(float64(len(facts)))
	// If this batch has brought the ledger back to the size that it had verified before,
	// the root must be the same as then.
	if l.follower.Size() == reached.Size && reached.Size > firstIndex && l.follower.Root() != reached.Root {
		return fmt.Errorf("%w: its first %d entries differ from those that were verified before", ErrForked, reached.Size)
	}
	return err
}

// confirmCheckpoint verifies the signatures of note, a signed checkpoint, compares its
// root with the entries that the ledger has read, and commits both to disk. c is note,
// parsed. policyBefore is the newest policy that was known before the last batch of
// entries.
func (l *Ledger) confirmCheckpoint(c translog.Checkpoint, note []byte, policyBefore *policy.Version) error {
	seen, err := l.checkCheckpoint(note, l.follower.InForce())
	if err != nil {
		// The coordinator may have signed this checkpoint before it loaded the
		// new policy. Retry with the previous policy's log key and witnesses.
		var retryErr error
		seen, retryErr = l.checkCheckpoint(note, policyBefore)
		if retryErr != nil {
			return err
		}
	}
	if c.Size == l.follower.Confirmed().Size && seen <= l.seen && l.note != nil {
		return nil // the ledger has this checkpoint already, with cosignatures that are at least as new
	}
	if err := l.follower.Advance(c); err != nil {
		return err
	}
	if err := l.markBrokenOn(l.file.commit(note)); err != nil {
		return err
	}
	l.note = note
	l.seen = seen
	l.metrics.size.Set(float64(c.Size))
	l.metrics.seen.Set(float64(seen))
	return nil
}

// markBrokenOn marks the ledger as broken if err, the result of a write, is not nil, and
// returns the wrapped error. Memory and disk may then differ, and only a restart of the
// signer makes them equal again.
func (l *Ledger) markBrokenOn(err error) error {
	if err == nil {
		return nil
	}
	l.broken = fmt.Errorf("writing the signer's ledger: %w", err)
	return l.broken
}

// checkCheckpoint refuses the checkpoint note unless the log key and the witnesses of
// policy v have signed it, and returns when the witnesses saw it. It does not try the keys
// of other policies, because the admins may have replaced a key that was stolen.
func (l *Ledger) checkCheckpoint(note []byte, v *policy.Version) (attest.Time, error) {
	if _, err := translog.OpenCheckpoint(note, v.Log.Key); err != nil {
		return 0, fmt.Errorf("%w of policy %d, the newest in the log: %w", ErrBadCheckpoint, v.Serial, err)
	}
	return l.witnessedAt(note, v)
}

// witnessedAt returns when the witnesses of a policy saw a checkpoint, or zero if the policy
// has no witnesses.
func (l *Ledger) witnessedAt(note []byte, v *policy.Version) (attest.Time, error) {
	if v.Witnesses.IsZero() {
		return 0, nil
	}
	at, _, err := translog.WitnessesOf(v.Witnesses).Time(note)
	if err != nil {
		return 0, fmt.Errorf("%w %d: %w", ErrUnwitnessed, v.Serial, err)
	}
	return at, nil
}

// openUnder verifies a checkpoint under the log key of any policy of a chain. The ledger knows
// which key counts only after it has read the entries, so [Ledger.confirmCheckpoint] checks again.
func openUnder(chain *policy.Chain, note []byte) (translog.Checkpoint, error) {
	versions := chain.Since(0)
	var firstErr error
	for i := len(versions) - 1; i >= 0; i-- {
		c, err := translog.OpenCheckpoint(note, versions[i].Log.Key)
		if err == nil {
			return c, nil
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	return translog.Checkpoint{}, fmt.Errorf("%w: %w", ErrBadCheckpoint, firstErr)
}

// openNewest verifies a checkpoint under the log key of a known policy, or of a later
// policy that the reader serves and that continues the chain.
func (l *Ledger) openNewest(ctx context.Context, note []byte) (translog.Checkpoint, error) {
	c, err := openUnder(l.follower.Chain(), note)
	if err == nil {
		return c, nil
	}
	chains, cause := l.chainsAhead(ctx)
	for _, chain := range chains {
		if c, err := openUnder(chain, note); err == nil {
			return c, nil
		}
	}
	if errors.Is(cause, ErrUnreadablePolicy) {
		return c, cause // the unreadable policy may name the checkpoint's key
	}
	return c, err
}

// chainsAhead fetches the reader's policies, which may include policies that the ledger has
// not read in the log yet. It returns the chain that continues from the policy in force,
// and the chain that continues from the newest known policy if that is later. The chains
// are valid even if err is not nil, but may then be incomplete.
func (l *Ledger) chainsAhead(ctx context.Context) (chains []*policy.Chain, err error) {
	all, err := l.reader.Policies(ctx)
	for _, from := range slices.Compact([]*policy.Version{l.follower.InForce(), l.follower.Chain().Newest()}) {
		chain := policy.ChainOf(from)
		for _, e := range all {
			// Policies that do not continue the chain are skipped. Only an unreadable one
			// is reported.
			addErr := chain.Add(e)
			if errors.Is(addErr, ErrUnreadablePolicy) {
				err = addErr
			}
		}
		chains = append(chains, chain)
	}
	return chains, err
}

// largestVerified returns the largest checkpoint of the present log that the ledger has
// verified, or zero. While the ledger reads the log again, that is the checkpoint which it
// had reached before.
func (l *Ledger) largestVerified() translog.Checkpoint {
	known := l.follower.Confirmed()
	if known.Size >= l.awaited.reached.Size {
		return known
	}
	return l.awaited.reached
}

// nextLogPolicy detects a next log, which the admins begin under a new origin (name) and
// key, for example after restoring a backup. note is the signed checkpoint that the
// reader serves.
//
// It returns the newest policy that the admins signed, if that policy names the key that
// signed note, and is newer than the policies of the verified log. Otherwise it returns
// nil. It returns an error if it found no such policy, but could not fetch or read all
// policies.
func (l *Ledger) nextLogPolicy(ctx context.Context, note []byte) (*policy.Version, error) {
	ended := l.largestVerified()
	// A next log needs a verified log before it, and a checkpoint with another origin.
	if ended.Size == 0 || note == nil || translog.Origin(note) == ended.Origin {
		return nil, nil
	}
	chains, fetchErr := l.chainsAhead(ctx)
	for _, chain := range chains {
		next := chain.Newest()
		if _, err := translog.OpenCheckpoint(note, next.Log.Key); err != nil {
			continue
		}
		if next.Serial > l.lastPolicyOf(ended.Origin).Serial {
			return next, nil
		}
	}
	return nil, fetchErr
}

// lastPolicyOf returns the last policy that was in force for the log with this origin, or
// the policy in force now if there is none. The two differ if the ledger has read a next
// log's policy before it could compare the checkpoint.
func (l *Ledger) lastPolicyOf(origin string) *policy.Version {
	for _, v := range slices.Backward(l.follower.Policies()) {
		if v.Log.Origin == origin {
			return v
		}
	}
	return l.follower.InForce()
}

// changeLog switches to a next log, although that log lacks entries that the ledger has
// verified. next is the policy that names it. changeLog keeps a copy of the ledger's file
// and restarts the ledger. If the operator has not named the log in [Config].NextLog, it
// halts the ledger with [ErrNextLog] instead.
//
// The admins' signatures are not enough: a policy does not say which entries may be lost,
// so a coordinator could drop withdrawals whenever the log changes.
func (l *Ledger) changeLog(ctx context.Context, next *policy.Version) error {
	ended := l.largestVerified()
	if next.Log.Origin != l.allowedNextLog {
		l.broken = fmt.Errorf("%w: policy %d replaces log %s by %s, which does not continue the %d entries verified here; "+
			"ask the admins whether they restored a backup, and to repeat lost withdrawals; "+
			"then stop the signer and run `reprosign restore --in-place --trust policy.json` with their policy, which sets next_log = %q",
			ErrNextLog, next.Serial, ended.Origin, next.Log.Origin, ended.Size, next.Log.Origin)
		return l.broken
	}
	kept := filepath.Join(l.directory, lostnames.EndedLog(ended.Origin))
	if err := l.markBrokenOn(l.keepCopy(kept)); err != nil {
		return err
	}
	// From now on the ledger refuses every log that lacks this policy, including the ended log.
	if err := l.markBrokenOn(l.storeAwaited(awaited{Policy: l.awaited.Policy, Serial: next.Serial})); err != nil {
		return err
	}
	l.log.WarnContext(ctx, "continuing in the next log, which lacks entries of the ended one",
		slog.String("ended", ended.Origin), slog.Int64("size", ended.Size), slog.String("log", next.Log.Origin), slog.String("copy", kept))
	return l.restart()
}

// keepCopy copies the ledger's file: it may be the only record of the lost entries.
func (l *Ledger) keepCopy(path string) error {
	f, err := os.Open(filepath.Join(l.directory, logName))
	if err != nil {
		return err
	}
	defer f.Close()
	return durable.Copy(path, f, fileMode)
}

// The reasons why the ledger, the signer's verified copy of the log, halts. While it is
// halted, the signer neither decides nor signs.
var (
	// ErrForked means that the log's key signed two histories, or that the served entries
	// do not match the signed history. The halt lasts until a person removes the file that
	// records the fork.
	ErrForked = translog.ErrForked
	// ErrShrunk means that the published log lacks entries or a policy that the ledger has
	// seen before: the log's database was restored, or the log is dishonest.
	ErrShrunk = errors.New("log has become shorter")
	// ErrMissingBody means that the reader does not serve an entry, or the envelope that an
	// entry names.
	ErrMissingBody = translog.ErrMissingBody
	// ErrOldPolicy means that the log has entries under a policy that is older than all
	// known policies.
	ErrOldPolicy = translog.ErrOldPolicy
	// ErrNextLog means that the admins replaced the log, for example after restoring a
	// backup, and that the next log lacks entries which were verified before. The halt
	// lasts until [Config].NextLog names that log.
	ErrNextLog = errors.New("the log has ended")
	// ErrUnreadablePolicy means that the admins signed a policy that this program cannot
	// read. The halt lasts until a newer version of the program is installed. If the log
	// does not contain that policy, pinning a newer policy can end it too.
	ErrUnreadablePolicy = policy.ErrUnreadable
	// ErrUnwitnessed means that fewer witnesses than the policy requires have cosigned the
	// newest checkpoint.
	ErrUnwitnessed = errors.New("checkpoint lacks cosignatures of the policy's witnesses")
	// ErrBadCheckpoint means that the newest checkpoint is not signed by the log's key.
	ErrBadCheckpoint = errors.New("checkpoint is not the log's")
)

// The names of the ledger's file, and of the file that records a fork.
const (
	logName    = "log.jsonl"
	forkedName = "forked.txt"
)

// withAdvice adds the operator's next step to an error about the pinned policy, the one
// that the signer is configured to trust. It returns other errors, and nil, unchanged.
func withAdvice(err error) error {
	switch {
	case errors.Is(err, policy.ErrOtherChain):
		return fmt.Errorf("the pinned policy does not fit the log: %w; pin a policy of this installation that is in its log, and keep the signer's state", err)
	case errors.Is(err, translog.ErrPinNotLogged):
		return fmt.Errorf("%w; after a restore, the signer only waits until the witnesses cosign the next log; otherwise have the admins submit it and those before it, or pin a policy that is in the log", err)
	case errors.Is(err, ErrOldPolicy):
		return fmt.Errorf("%w; pin the trust.json that reprosign trust export writes, or the log's first policy", err)
	}
	return err
}

// recordFork writes the two checkpoints that prove a fork to a file. While that file exists,
// [Open] returns a halted ledger.
func (l *Ledger) recordFork(cause error, note []byte) error {
	verified := l.note
	// While the ledger reads the log again from the start, l.awaited holds the larger
	// checkpoint that it had verified before.
	if l.awaited.reached.Size > l.follower.Confirmed().Size {
		verified = l.awaited.Checkpoint
	}
	text := fmt.Sprintf(`This signer has stopped: %v.

It decides and signs nothing until a person has found out why and removed this
file; docs/operate/troubleshooting.md, "The signer has halted", says how. Keep a copy: the two
checkpoints below prove to anybody what the log's key signed.

Verified before:

%s
Served since, with other entries behind it:

%s`, cause, verified, note)
	path := filepath.Join(l.directory, forkedName)
	if err := durable.Replace(path, []byte(text), fileMode); err != nil {
		cause = errors.Join(cause, err)
	}
	return fmt.Errorf("%w; see %s", cause, path)
}

// checkForked returns [ErrForked] if an earlier run has recorded a fork.
func checkForked(directory string) error {
	path := filepath.Join(directory, forkedName)
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("%w: read %s, find out why, and remove it", ErrForked, path)
}
