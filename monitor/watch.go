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

// watch follows one log, in passes. A pass fetches the newest checkpoint, reads the new
// entries, checks their evidence, and then checks expiry dates, the HSM's count and the
// published indexes.
//
// The auditor checks the entries. Its follower turns each entry into a fact, the stored
// result of verifying it, and keeps the log's state up to that entry.
//
// Problems of the log become alarms, not errors. An alarm either reports an event (see
// raiseOnce), or is "standing" for as long as a condition holds (see raiseStanding).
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
	auditor *auditor // nil until stored entries were replayed, or tracePolicies has succeeded

	repositoryStates []repositoryState // parallel to Repositories

	hook *webhook // nil if there is none

	result        Pass // result of the current pass
	incomplete    bool // part of the log was unreachable in this pass
	webhookFailed bool // a delivery to the webhook failed in this pass
}

// open opens the state directory dir and replays the stored facts, which are the results of
// verifying the entries. The state may have been written while another policy of the same
// chain was pinned (configured as trusted).
func (w *watch) open(dir string) error {
	chain, err := w.Trust.Chain()
	if err != nil {
		return err
	}
	pinned := w.Trust.Policy.Digest()
	a := newAuditor(w.log, w.Trust, chain)
	var mayHaveRejectedPolicy, mayLackApproval bool
	w.store, w.state, err = openStateDir(dir, pinned, func(f translog.Fact) error {
		mayHaveRejectedPolicy = mayHaveRejectedPolicy || f.MayBePolicy()
		mayLackApproval = mayLackApproval || f.MayBeNewerApproval()
		return a.learn(f)
	})
	if errors.Is(err, policy.ErrOtherChain) {
		return fmt.Errorf("%w; %s", err, OtherChain.Next())
	}
	if err != nil {
		return err
	}
	// Read the log again if a stored fact may record the rejection of an entry that would
	// be accepted now: a policy that leads to a newly pinned policy, or an approval in a
	// newer format. Pending returns an error while the entries read so far lack the pinned
	// policy.
	mayLackPin := mayHaveRejectedPolicy && w.state.Trust != pinned && a.follower.Pending() != nil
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

// pass checks the log once and saves the state. Problems of the log are reported in the
// result. An error means that the monitor's own state failed, or that ctx ended.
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
	w.auditExpiries(ctx)
	if err := w.auditDevice(ctx); err != nil {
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

// follow fetches and verifies the newest checkpoint, reads the new entries, and checks the
// evidence that is due.
func (w *watch) follow(ctx context.Context) error {
	if !w.tracePolicies(ctx) {
		return nil
	}
	if seen, err := w.lastCheckpoint(); err == nil && seen.Size > w.state.Entries+maxScan/2 {
		// Catch up first. Otherwise the policy that names the key of the newest checkpoint
		// may be too far ahead to search for.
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

// tracePolicies creates the auditor if there is none, and fetches the policies that precede
// the pinned policy. They show that the log's first entries belong to the same chain. It
// does nothing once the entries read include the pinned policy. It reports whether the pass
// can continue.
func (w *watch) tracePolicies(ctx context.Context) bool {
	// Pending returns nil once the entries read include the pinned policy.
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

// time returns the current time, in whole seconds.
func (w *watch) time() attest.Time { return attest.At(w.now()) }

// raiseOnce raises an alarm about an event, unless an alarm with the same kind and cause is
// already stored. This keeps the monitor from repeating alarms when it reads the log again.
func (w *watch) raiseOnce(a Alarm) {
	if !slices.ContainsFunc(w.state.Alarms, func(old alarmRecord) bool { return old.Kind == a.Kind && old.Cause == a.Cause }) {
		w.recordAlarm(a, false)
	}
}

// raiseStanding raises an alarm about a condition, unless an alarm with the same kind and
// cause is still standing.
func (w *watch) raiseStanding(a Alarm) {
	if !slices.ContainsFunc(w.state.Alarms, func(old alarmRecord) bool { return old.Stands && old.Kind == a.Kind && old.Cause == a.Cause }) {
		w.recordAlarm(a, true)
	}
}

// raiseOrUpdate is like raiseStanding, but also updates the text of an alarm that is
// already standing. The update is not delivered again.
func (w *watch) raiseOrUpdate(a Alarm) {
	w.raiseStanding(a)
	for i := range w.state.Alarms {
		if old := &w.state.Alarms[i]; old.Stands && old.Kind == a.Kind && old.Cause == a.Cause {
			old.What = a.What
		}
	}
}

// recordAlarm adds a to the state and to the result of the pass, logs it and counts it.
// stands is true for a condition, and false for an event. It does not check for duplicates.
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

// resolveKind resolves the standing alarms of a kind, apart from those whose causes are
// listed in except.
func (w *watch) resolveKind(kind Kind, except ...string) {
	for i := range w.state.Alarms {
		a := &w.state.Alarms[i]
		if a.Stands && a.Kind == kind && !slices.Contains(except, a.Cause) {
			w.resolve(a)
		}
	}
}

// resolveCause resolves the standing alarm with the given kind and cause.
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

// recordUnreachable records that part of the log could not be fetched in this pass. It
// raises an [Unreachable] alarm once [Patience.Unreachable] has passed since the last pass
// without such a failure, or since the first failure if there was no such pass.
func (w *watch) recordUnreachable(err error) {
	w.incomplete = true
	w.recordMissed(err)
	if w.state.Answered.IsZero() { // no response since this state was created
		w.state.Answered = w.time()
	}
	w.logger.Info("log unreachable", slog.Any("reason", err))
	if w.time() >= w.state.Answered.Add(w.patience.Unreachable) {
		w.raiseStanding(alarm(Unreachable, "checkpoint", "the log has been unavailable, fully or in part, since %v: %v", w.state.Answered, err))
	}
}

// recordMissed adds err to [Pass.Missed] of the current pass.
func (w *watch) recordMissed(err error) {
	w.result.Missed = append(w.result.Missed, fmt.Errorf("log %s: %w", w.Source, err))
}

// fetchCheckpoint fetches the newest checkpoint and verifies the log's signature. It also
// accepts a checkpoint under an earlier key of the log, if that covers no unread entries.
// If ok is false, the problem has been recorded.
func (w *watch) fetchCheckpoint(ctx context.Context) (signed []byte, c translog.Checkpoint, ok bool) {
	chain := w.auditor.follower.Chain()
	signed, err := w.log.Checkpoint(ctx)
	if err == nil {
		c, err = w.log.verifyCheckpoint(ctx, chain, w.auditor.follower.Size(), signed)
	}
	// The checkpoint was served, but the newest key did not verify it. Try the log's key in each
	// known policy.
	if err != nil && signed != nil {
		for _, v := range chain.Since(0) {
			earlier, openErr := translog.OpenForeign(signed, v.Log.Origin, v.Log.Key)
			if openErr == nil && earlier.Size <= w.state.Entries {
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
	case errors.Is(err, policy.ErrUnreadable): // the unreadable policy may name the new key
		w.raiseStanding(alarm(UnreadablePolicy, "checkpoint", "%v", err))
	default:
		w.raiseStanding(alarm(Unsigned, "checkpoint", "the checkpoint of %s is not signed with its key: %v", w.origin, err))
	}
	return nil, c, false
}

// lastCheckpoint returns the last accepted checkpoint, or the checkpoint of an empty log if
// there is none yet.
func (w *watch) lastCheckpoint() (translog.Checkpoint, error) {
	if w.state.Seen == nil {
		return translog.Checkpoint{Origin: w.origin, Root: (&translog.Range{}).Root()}, nil
	}
	return translog.ReadForeign(w.state.Seen)
}

// acceptCheckpoint checks that the tree of c contains the tree of the last accepted
// checkpoint, and if so stores c as the new one. Otherwise it records the problem, or
// switches to the next log. It reports whether reading can proceed. An error means that the
// monitor's own state failed.
func (w *watch) acceptCheckpoint(ctx context.Context, signed []byte, c translog.Checkpoint) (bool, error) {
	seen, err := w.lastCheckpoint()
	if err != nil {
		w.raiseStanding(alarm(Damaged, "memory", "the stored checkpoint: %v", err))
		return false, nil
	}
	// The checkpoints are consistent if the larger tree had the root of the smaller tree at that
	// size. The log may serve a smaller tree than before, so order them by size.
	older, newer := seen, c
	if c.Size < seen.Size {
		older, newer = c, seen
	}
	root, err := w.rootAt(ctx, newer, older.Size)
	forked := err == nil && root != older.Root
	switch {
	// The successor of an ended log need not have all of its entries.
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
		return false, nil //nolint:nilerr // becomes an alarm if it persists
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

// rootAt returns the root that the log had at size. If more than size entries are stored,
// it uses those, regardless of what the log serves now. Otherwise it uses the tiles of the
// tree newer.
func (w *watch) rootAt(ctx context.Context, newer translog.Checkpoint, size int64) (tlog.Hash, error) {
	if size < w.state.Entries {
		return w.store.root(size)
	}
	return w.log.Tree(newer).Root(ctx, size)
}

// trustedWitnesses returns the witnesses whose cosignatures count: those in w.Trust if it
// names any, and otherwise those of the newest policy.
func (w *watch) trustedWitnesses() policy.Witnesses {
	if !w.Trust.Witnesses.IsZero() {
		return w.Trust.Witnesses
	}
	return w.auditor.follower.Chain().Newest().Witnesses
}

// auditCosignatures raises or resolves the [Unwitnessed] and [Stale] alarms for the last
// accepted checkpoint. Without witnesses, its age counts from when the monitor first saw
// it, and is checked only if [Patience.Stale] is set.
func (w *watch) auditCosignatures() {
	since, limit := w.state.First, w.patience.Stale
	if set := w.trustedWitnesses(); !set.IsZero() {
		cosignatures, err := cosigned(w.state.Seen, set)
		if err != nil {
			w.raiseStanding(alarm(Unwitnessed, "checkpoint", "the newest checkpoint of %s: %v", w.origin, err))
			return
		}
		w.resolveKind(Unwitnessed)
		// The checkpoint's age counts from the cosignature that completed the quorum.
		since = cosignatures[len(cosignatures)-1].At
		if limit == 0 {
			limit = 2 * w.allowedAge()
		}
	}
	if limit == 0 || w.time() < since.Add(limit) {
		w.resolveKind(Stale)
		return
	}
	w.raiseStanding(alarm(Stale, "checkpoint", "the newest checkpoint of %s is dated %v, more than %v ago", w.origin, since, limit))
}

// allowedAge returns the greatest checkpoint age that any suite of the newest policy
// allows.
func (w *watch) allowedAge() time.Duration {
	longest := time.Duration(0)
	p := w.auditor.follower.Chain().Newest()
	for i := range p.Suites {
		longest = max(longest, p.Suites[i].CheckpointAge())
	}
	return longest
}

// readEntries reads the unread entries of the last accepted checkpoint, bundle by bundle,
// and saves the progress after each bundle. When it reaches the end, it resolves the alarms
// that had stopped the reading.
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
		// Each entry was compared with the tree, so this is a fault of the monitor, not of
		// the log.
		return fmt.Errorf("log %s: %w", w.Source, err)
	}
	return w.evaluatePending(ctx)
}

// readBundle audits the unread entries of the next entry bundle, saves their facts, and
// checks the evidence that is due. done reports whether it reached the end of the bundle.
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
		return false, nil //nolint:nilerr // becomes an alarm if it persists
	default:
		w.raiseStanding(alarm(Damaged, fmt.Sprintf("bundle %d", n), "%s: entries from %d on cannot be read: %v", w.origin, follower.Size(), err))
		return false, nil
	}
	serialBefore := follower.InForce().Serial
	// If read stops at an entry, the facts of the entries before it are still queued and
	// saved below. err is kept until the end, where it determines done.
	facts, alarms, err := w.auditor.read(entries)
	for _, a := range alarms {
		w.raiseOnce(a)
	}
	for _, v := range follower.Policies() {
		if w.MaxSerial > 0 && v.Serial > max(serialBefore, w.MaxSerial) {
			w.raiseOnce(alarm(UnexpectedPolicy, fmt.Sprint(v.Serial), "policy %d, %v, is in force; the highest expected serial is %d", v.Serial, v.Digest, w.MaxSerial))
		}
	}
	if a, halted := w.auditor.haltAlarm(err); halted {
		// The reading has passed any earlier entry whose body was missing, so resolve the
		// alarms about all entries except this one.
		w.resolveKind(MissingBody, a.Cause)
		w.raiseStanding(a)
	} else if err != nil {
		return false, fmt.Errorf("log %s: %w", w.Source, err)
	}
	for i := range facts {
		w.enqueue(&facts[i])
	}
	for _, c := range w.auditor.takeComplaints() {
		c.Since, c.Next = w.time(), w.time()
		w.state.Complaints = append(w.state.Complaints, c)
	}
	if saveErr := w.store.save(w.state, facts); saveErr != nil {
		return false, saveErr
	}
	if evaluateErr := w.evaluatePending(ctx); evaluateErr != nil {
		return false, evaluateErr
	}
	// Deliver alarms now rather than at the end of the pass, which a hostile log could
	// delay.
	return err == nil, w.deliverAlarms(ctx)
}

// deliverAlarms posts the undelivered alarms to the webhook, and saves the state if there
// were any. After the first failure it posts no more in this pass.
func (w *watch) deliverAlarms(ctx context.Context) error {
	before := len(w.state.Alarms)
	undelivered := slices.ContainsFunc(w.state.Alarms, func(a alarmRecord) bool { return !a.Told })
	remaining := 0
	for i := range w.state.Alarms {
		a := &w.state.Alarms[i]
		switch {
		case a.Told:
		case w.hook == nil:
			a.Told = true
		case w.webhookFailed:
			remaining++
		default:
			if err := w.hook.post(ctx, a.Alarm); err != nil {
				w.logger.WarnContext(ctx, "posting an alarm failed, retrying", slog.Any("reason", err))
				w.webhookFailed = true
				remaining++
				continue
			}
			a.Told = true
		}
	}
	w.metrics.undelivered.WithLabelValues(w.Source.String()).Set(float64(remaining))
	if !undelivered || before == 0 {
		return nil
	}
	return w.store.save(w.state, nil)
}

// updateMetrics sets the gauges from the watch's state.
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
