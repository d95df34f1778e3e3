package monitor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// watch follows one log.
type watch struct {
	Watched

	log      *Log
	origin   string
	patience Patience
	now      func() time.Time
	logger   *slog.Logger
	metrics  *metrics

	store   *stateDir
	state   *state
	auditor *auditor // nil until the log has answered once

	repositoryStates []repositoryState // of the repositories

	hook *webhook // nil if there is none

	result        Pass // of the pass under way
	incomplete    bool // it did not reach all of the log
	webhookFailed bool // the webhook did not take an alarm
}

// open opens the memory of the log. It may have been written with another policy of the chain pinned.
func (w *watch) open(dir string) error {
	chain, err := w.Trust.Chain()
	if err != nil {
		return err
	}
	pinned := w.Trust.Policy.Digest()
	a := newAuditor(w.log, w.Trust, chain)
	var rejected, mayLackApproval bool
	w.store, w.state, err = openStateDir(dir, pinned, func(f translog.Fact) error {
		rejected = rejected || f.MayBePolicy()
		mayLackApproval = mayLackApproval || f.MayBeNewerApproval()
		return a.learn(f)
	})
	if errors.Is(err, policy.ErrOtherChain) {
		return fmt.Errorf("%w; %s", err, OtherChain.Next())
	}
	if err != nil {
		return err
	}
	mayLackPin := rejected && w.state.Trust != pinned && a.follower.Pending() != nil
	if mayLackApproval || mayLackPin {
		w.state.forgetEntries()
	}
	if w.state.Entries > 0 {
		w.auditor = a
	} else {
		w.state.Trust = pinned
	}
	return nil
}

// pass takes one look at the log. Errors are of the memory, or of the context.
func (w *watch) pass(ctx context.Context) (Pass, error) {
	w.result = Pass{}
	w.incomplete = false
	w.webhookFailed = false
	if err := w.follow(ctx); err != nil {
		return w.result, err
	}
	if !w.incomplete {
		w.state.Answered = w.time()
		w.resolveKind(Unreachable)
	}
	w.expiries(ctx)
	if err := w.device(ctx); err != nil {
		return w.result, err
	}
	w.auditRepositories(ctx)
	if err := w.store.save(w.state, nil); err != nil {
		return w.result, err
	}
	for _, a := range w.state.Alarms {
		if a.Stands && !slices.ContainsFunc(w.result.Raised, func(b Alarm) bool { return a.Kind == b.Kind && a.Cause == b.Cause }) {
			w.result.Standing = append(w.result.Standing, a.Alarm)
		}
	}
	w.updateMetrics()
	return w.result, ctx.Err()
}

// follow reads what is new in the log.
func (w *watch) follow(ctx context.Context) error {
	if !w.tracePolicies(ctx) {
		return nil
	}
	if seen, err := w.lastCheckpoint(); err == nil && seen.Size > w.state.Entries+maxScan/2 {
		// The policy that names the key of the newest checkpoint may be too far ahead to search for.
		if err := w.readEntries(ctx); err != nil {
			return err
		}
	}
	signed, c, ok := w.fetchCheckpoint(ctx)
	if !ok {
		return nil
	}
	if ok, err := w.acceptCheckpoint(ctx, signed, c); !ok {
		return err
	}
	w.auditCosignatures()
	return w.readEntries(ctx)
}

// tracePolicies gets the policies before the pinned one, unless the log has reached it. They show that
// the log's first entries belong to its chain.
func (w *watch) tracePolicies(ctx context.Context) bool {
	a := w.auditor
	if a != nil && a.follower.Size() > 0 && a.follower.Pending() == nil {
		return true
	}
	if a == nil {
		chain, err := w.Trust.Chain()
		if err != nil {
			w.recordUnreachable(err)
			return false
		}
		a = newAuditor(w.log, w.Trust, chain)
	}
	switch err := w.log.trace(ctx, a.follower.Chain()); {
	case errors.Is(err, policy.ErrUnreadable):
		w.raiseStanding(alarm(UnreadablePolicy, "history", "%v", err))
	case errors.Is(err, policy.ErrOtherChain):
		w.raiseStanding(alarm(OtherChain, "history", "%v", err))
	case err != nil:
		w.recordUnreachable(err)
	default:
		w.auditor = a
		return true
	}
	return false
}

// time is the clock's, to the second.
func (w *watch) time() attest.Time { return attest.At(w.now()) }

// raiseOnce notes an alarm whose cause happened, once and for all: a log that is read
// anew tells nothing that was told before.
func (w *watch) raiseOnce(a Alarm) {
	if !slices.ContainsFunc(w.state.Alarms, func(old alarmRecord) bool { return old.Kind == a.Kind && old.Cause == a.Cause }) {
		w.recordAlarm(a, false)
	}
}

// raiseStanding notes an alarm whose condition holds: once, until it is over.
func (w *watch) raiseStanding(a Alarm) {
	if !slices.ContainsFunc(w.state.Alarms, func(old alarmRecord) bool { return old.Stands && old.Kind == a.Kind && old.Cause == a.Cause }) {
		w.recordAlarm(a, true)
	}
}

// raiseOrUpdate is stands for an alarm whose words can change while it stands. It is told once.
func (w *watch) raiseOrUpdate(a Alarm) {
	w.raiseStanding(a)
	for i := range w.state.Alarms {
		if old := &w.state.Alarms[i]; old.Stands && old.Kind == a.Kind && old.Cause == a.Cause {
			old.What = a.What
		}
	}
}

func (w *watch) recordAlarm(a Alarm, stands bool) {
	a.Log, a.At = w.Source.String(), w.time()
	w.state.Alarms = append(w.state.Alarms, alarmRecord{Alarm: a, Stands: stands, Happened: !stands})
	w.result.Raised = append(w.result.Raised, a)
	logAlarm := w.logger.Warn
	if a.Kind.Announces() {
		logAlarm = w.logger.Info
	}
	logAlarm("alarm", slog.String("kind", string(a.Kind)), slog.String("what", a.What), slog.String("next", a.Next))
	w.metrics.alarms.WithLabelValues(a.Log, string(a.Kind)).Inc()
}

// resolveKind ends all alarms of a kind that stood because a condition held. It keeps the alarms whose
// causes are listed in but, because their conditions still hold.
func (w *watch) resolveKind(kind Kind, except ...string) {
	for i := range w.state.Alarms {
		a := &w.state.Alarms[i]
		if a.Stands && a.Kind == kind && !slices.Contains(except, a.Cause) {
			w.resolve(a)
		}
	}
}

// resolveCause ends the alarm of one cause.
func (w *watch) resolveCause(kind Kind, cause string) {
	for i := range w.state.Alarms {
		if a := &w.state.Alarms[i]; a.Stands && a.Kind == kind && a.Cause == cause {
			w.resolve(a)
		}
	}
}

func (w *watch) resolve(a *alarmRecord) {
	a.Stands = false
	w.logger.Info("alarm resolved", slog.String("kind", string(a.Kind)), slog.String("what", a.What))
}

// recordUnreachable notes that something of the log is not to be had, and alarms when that
// has lasted too long.
func (w *watch) recordUnreachable(err error) {
	w.incomplete = true
	w.recordMissed(err)
	if w.state.Answered.IsZero() { // never since this memory began
		w.state.Answered = w.time()
	}
	w.logger.Info("log unreachable", slog.Any("reason", err))
	if w.time() >= w.state.Answered.Add(w.patience.Unreachable) {
		w.raiseStanding(alarm(Unreachable, "checkpoint", "the log has been unavailable, fully or in part, since %v: %v", w.state.Answered, err))
	}
}

// recordMissed notes what this look did not reach.
func (w *watch) recordMissed(err error) {
	w.result.Missed = append(w.result.Missed, fmt.Errorf("log %s: %w", w.Source, err))
}

// fetchCheckpoint gets the newest checkpoint, signed with the log's key. A checkpoint
// from before the key was changed is the log's too, but shows nothing new.
func (w *watch) fetchCheckpoint(ctx context.Context) (signed []byte, c translog.Checkpoint, ok bool) {
	chain := w.auditor.follower.Chain()
	signed, err := w.log.Checkpoint(ctx)
	if err == nil {
		c, err = w.log.open(ctx, chain, w.auditor.follower.Size(), signed)
	}
	if err != nil && signed != nil {
		for _, v := range chain.Since(0) {
			earlier, mistaken := translog.OpenForeign(signed, v.Log.Origin, v.Log.Key)
			if mistaken == nil && earlier.Size <= w.state.Entries {
				c, err = earlier, nil
			}
		}
	}
	switch {
	case err == nil:
		w.resolveKind(Unsigned)
		return signed, c, true
	case errors.Is(err, ErrUnreachable), errors.Is(err, ErrMissing), ctx.Err() != nil:
		w.recordUnreachable(err)
	case errors.Is(err, policy.ErrUnreadable): // it may name the key
		w.raiseStanding(alarm(UnreadablePolicy, "checkpoint", "%v", err))
	default:
		w.raiseStanding(alarm(Unsigned, "checkpoint", "the checkpoint of %s is not signed with its key: %v", w.origin, err))
	}
	return nil, c, false
}

// lastCheckpoint returns the checkpoint that was seen last.
func (w *watch) lastCheckpoint() (translog.Checkpoint, error) {
	if w.state.Seen == nil {
		return translog.Checkpoint{Origin: w.origin, Root: (&translog.Range{}).Root()}, nil
	}
	return translog.ReadForeign(w.state.Seen)
}

// acceptCheckpoint reports whether a checkpoint continues the one seen last, and takes
// its place then. Errors are of the memory.
func (w *watch) acceptCheckpoint(ctx context.Context, signed []byte, c translog.Checkpoint) (bool, error) {
	seen, err := w.lastCheckpoint()
	if err != nil {
		w.raiseStanding(alarm(Damaged, "memory", "the stored checkpoint: %v", err))
		return false, nil
	}
	older, newer := seen, c
	if c.Size < seen.Size {
		older, newer = c, seen
	}
	root, err := w.rootAt(ctx, newer, older.Size)
	forked := err == nil && root != older.Root
	switch {
	case (forked || c.Size < seen.Size) && w.isNext(seen, c):
		return w.switchToNextLog(ctx, signed, seen, c)
	case forked:
		w.state.Rival = signed
		w.raiseStanding(alarm(Fork, "checkpoint",
			"the key of %s signed two histories: the tree of %d entries with root %v does not continue the tree of %d entries with root %v; both checkpoints are stored in the state file",
			w.origin, newer.Size, newer.Root, older.Size, older.Root))
		return false, nil
	case c.Size < seen.Size:
		w.raiseStanding(alarm(Shrunk, "checkpoint", "%s serves a checkpoint of %d entries, and served one of %d before", w.origin, c.Size, seen.Size))
		return false, nil
	case errors.Is(err, ErrUnreachable), ctx.Err() != nil:
		w.recordUnreachable(err)
		return false, nil //nolint:nilerr // told as an alarm, when it lasts
	case err != nil:
		w.raiseStanding(alarm(Damaged, "tree", "%s: cannot check whether the tree of %d entries continues the tree of %d entries: %v", w.origin, c.Size, seen.Size, err))
		return false, nil
	}
	w.resolveKind(Shrunk)
	if c != seen || w.state.First.IsZero() {
		w.state.First = w.time()
	}
	w.state.Seen = signed
	return true, nil
}

// rootAt returns the root that the log had at a size: by the entries that were
// read, whatever is served now, else by the tiles of a newer tree.
func (w *watch) rootAt(ctx context.Context, newer translog.Checkpoint, size int64) (tlog.Hash, error) {
	if size < w.state.Entries {
		return w.store.root(size)
	}
	return w.log.Tree(newer).Root(ctx, size)
}

// trustedWitnesses returns the witnesses that count: the trust's own witnesses if it names any, and
// otherwise the witnesses of the newest policy.
func (w *watch) trustedWitnesses() policy.Witnesses {
	if !w.Trust.Witnesses.IsZero() {
		return w.Trust.Witnesses
	}
	return w.auditor.follower.Chain().Newest().Witnesses
}

// auditCosignatures looks at who cosigned the checkpoint, and when.
func (w *watch) auditCosignatures() {
	from, limit := w.state.First, w.patience.Stale
	if set := w.trustedWitnesses(); !set.IsZero() {
		by, err := cosigned(w.state.Seen, set)
		if err != nil {
			w.raiseStanding(alarm(Unwitnessed, "checkpoint", "the newest checkpoint of %s: %v", w.origin, err))
			return
		}
		w.resolveKind(Unwitnessed)
		from = by[len(by)-1].At
		if limit == 0 {
			limit = 2 * w.allowedAge()
		}
	}
	if limit == 0 || w.time() < from.Add(limit) {
		w.resolveKind(Stale)
		return
	}
	w.raiseStanding(alarm(Stale, "checkpoint", "the newest checkpoint of %s is dated %v, more than %v ago", w.origin, from, limit))
}

// allowedAge is the longest that the newest policy lets a checkpoint be used.
func (w *watch) allowedAge() time.Duration {
	longest := time.Duration(0)
	p := w.auditor.follower.Chain().Newest()
	for i := range p.Suites {
		longest = max(longest, p.Suites[i].CheckpointAge())
	}
	return longest
}

// readEntries reads the entries of the tree that was seen, bundle by bundle, and
// remembers each bundle as it is read.
func (w *watch) readEntries(ctx context.Context) error {
	seen, err := w.lastCheckpoint()
	if err != nil {
		return err
	}
	tree, follower := w.log.Tree(seen), w.auditor.follower
	for follower.Size() < seen.Size {
		done, err := w.readBundle(ctx, tree)
		if err != nil || !done {
			return err
		}
	}
	for _, kind := range []Kind{MissingBody, OldPolicy, OtherChain, UnreadablePolicy, Damaged} {
		w.resolveKind(kind)
	}
	if err := follower.Pending(); err != nil {
		w.raiseOrUpdate(alarm(PinMissing, "pin", "%v", err))
	} else {
		w.resolveKind(PinMissing)
	}
	if err := follower.Advance(seen); err != nil {
		// Each entry was compared with the tree, so this is a fault here.
		return fmt.Errorf("log %s: %w", w.Source, err)
	}
	return w.evaluate(ctx)
}

// readBundle reads what is new in the next entry bundle. It reports whether it
// came to its end.
func (w *watch) readBundle(ctx context.Context, tree Tree) (done bool, err error) {
	follower := w.auditor.follower
	n, from := follower.Size()/translog.TileWidth, int(follower.Size()%translog.TileWidth)
	leaves, err := tree.Leaves(ctx, n)
	var entries []translog.Entry
	if err == nil {
		w.resolveKind(Damaged)
		entries, err = w.log.Entries(ctx, follower.Size(), leaves[from:])
	}
	switch {
	case err == nil:
	case errors.Is(err, ErrUnreachable), ctx.Err() != nil:
		w.recordUnreachable(err)
		return false, nil //nolint:nilerr // told as an alarm, when it lasts
	default:
		w.raiseStanding(alarm(Damaged, fmt.Sprintf("bundle %d", n), "%s: entries from %d on cannot be read: %v", w.origin, follower.Size(), err))
		return false, nil
	}
	serial := follower.InForce().Serial
	facts, alarms, err := w.auditor.read(entries)
	for _, a := range alarms {
		w.raiseOnce(a)
	}
	for _, v := range follower.Policies() {
		if w.MaxSerial > 0 && v.Serial > max(serial, w.MaxSerial) {
			w.raiseOnce(alarm(UnexpectedPolicy, fmt.Sprint(v.Serial), "policy %d, %v, is in force; the highest expected serial is %d", v.Serial, v.Digest, w.MaxSerial))
		}
	}
	if a, halted := w.auditor.halted(err); halted {
		w.resolveKind(MissingBody, a.Cause)
		w.raiseStanding(a)
	} else if err != nil {
		return false, fmt.Errorf("log %s: %w", w.Source, err)
	}
	for i := range facts {
		w.await(&facts[i])
	}
	for _, c := range w.auditor.takeComplaints() {
		c.Since, c.Next = w.time(), w.time()
		w.state.Complaints = append(w.state.Complaints, c)
	}
	if saved := w.store.save(w.state, facts); saved != nil {
		return false, saved
	}
	if failed := w.evaluate(ctx); failed != nil {
		return false, failed
	}
	// Not at the end of the pass: how long that takes is up to the log.
	return err == nil, w.deliverAlarms(ctx)
}

// deliverAlarms posts the alarms that the webhook has not taken. It gives up for this
// pass at the first one that it does not take.
func (w *watch) deliverAlarms(ctx context.Context) error {
	before := len(w.state.Alarms)
	undelivered := slices.ContainsFunc(w.state.Alarms, func(a alarmRecord) bool { return !a.Told })
	left := 0
	for i := range w.state.Alarms {
		a := &w.state.Alarms[i]
		switch {
		case a.Told:
		case w.hook == nil:
			a.Told = true
		case w.webhookFailed:
			left++
		default:
			if err := w.hook.post(ctx, a.Alarm); err != nil {
				w.logger.WarnContext(ctx, "posting an alarm failed, retrying", slog.Any("reason", err))
				w.webhookFailed = true
				left++
				continue
			}
			a.Told = true
		}
	}
	w.metrics.undelivered.WithLabelValues(w.Source.String()).Set(float64(left))
	if !undelivered || before == 0 {
		return nil
	}
	return w.store.save(w.state, nil)
}

// updateMetrics shows where the watch is.
func (w *watch) updateMetrics() {
	log := w.Source.String()
	if seen, err := w.lastCheckpoint(); err == nil {
		w.metrics.size.WithLabelValues(log).Set(float64(seen.Size))
	}
	if w.auditor != nil {
		w.metrics.read.WithLabelValues(log).Set(float64(w.auditor.follower.Size()))
		w.metrics.policySerial.WithLabelValues(log).Set(float64(w.auditor.follower.Chain().Newest().Serial))
	}
	w.metrics.pending.WithLabelValues(log).Set(float64(len(w.state.Pending)))
	w.metrics.lastResponse.WithLabelValues(log).Set(float64(w.state.Answered))
	w.metrics.standing.DeletePartialMatch(map[string]string{"log": log})
	for _, a := range w.state.Alarms {
		if a.Stands {
			w.metrics.standing.WithLabelValues(log, string(a.Kind)).Inc()
		}
	}
}
