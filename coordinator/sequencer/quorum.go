package sequencer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/retry"
)

// gracePeriod is how long a round waits for the other witnesses once it has enough
// responses. A round runs one exchange (the requests for a cosignature or a tree size) with
// each available witness concurrently. A later cosignature is left out of the checkpoint,
// but still updates the state of its witness.
const gracePeriod = 50 * time.Millisecond

// missingError reports that too few exchanges with witnesses have succeeded, and names the
// missing witnesses. The condition is temporary.
type missingError struct {
	message string
	// removable names the failing witnesses that an admin is advised to remove from the
	// policy.
	removable []string
}

func (e *missingError) Error() string { return e.message }

// localError wraps an error that ended an exchange but is not the witness's fault, such as
// a database error.
type localError struct{ error }

func (e localError) Unwrap() error { return e.error }

// errOvertaken reports that a witness has already cosigned a larger tree for another
// replica.
var errOvertaken = errors.New("another coordinator was ahead")

// exchangeResult is the outcome of an exchange with a witness. line is the cosignature
// line, if the exchange returned one.
type exchangeResult struct {
	from *witness
	line []byte
	err  error
}

// witnessesOf returns the witnesses of r in the order of its keys. A witness keeps its
// state from earlier rules unless its URL has changed. The caller holds s.mu.
func (s *Sequencer) witnessesOf(r rule) []*witness {
	out := make([]*witness, len(r.set.Keys))
	for i, k := range r.set.Keys {
		w := s.witnesses[k.String()]
		if w == nil || w.url != r.urls[k.Name()] {
			w = &witness{
				key: k, url: r.urls[k.Name()], http: s.http, turn: make(chan struct{}, 1),
				pauses: retry.Pauses{First: firstBackOff, Longest: longBackOff},
			}
			s.witnesses[k.String()] = w
		}
		out[i] = w
	}
	return out
}

// startExchanges runs exchange concurrently with each witness in all that may be contacted
// now. It returns a channel for the results, and the number of exchanges that it started.
// Each exchange has its own timeout and the channel is buffered, so the caller need not
// wait for the results.
//
// Each exchange also updates the state of its witness: its last error, its backoff and
// any rate limit. origin is the log's name.
func (s *Sequencer) startExchanges(ctx context.Context, origin string, all []*witness, exchange func(context.Context, *witness) exchangeResult) (<-chan exchangeResult, int) {
	results := make(chan exchangeResult, len(all))
	started := 0
	for _, w := range all {
		if !w.queue(time.Now()) {
			continue
		}
		started++
		s.inFlight.Go(func() {
			if err := w.begin(ctx); err != nil {
				results <- exchangeResult{from: w, err: err}
				return
			}
			ctx, cancel := context.WithTimeout(ctx, s.timeout)
			defer cancel()
			result := exchange(ctx, w)
			result.from = w
			// The witness is not at fault, so record no error for it and start no
			// backoff.
			if errors.As(result.err, new(localError)) {
				w.end(time.Now(), nil)
				s.log.DebugContext(ctx, "witness did not cosign", slog.String("witness", w.key.Name()), slog.Any("reason", result.err))
				results <- result
				return
			}
			// Fetch the checkpoint behind a contradiction. If it has the log's signature,
			// checkUndisputed can prove a fork with this witness alone.
			var c *contradiction
			if errors.As(result.err, &c) {
				c.note = w.fetchCheckpoint(ctx, origin)
			}
			w.end(time.Now(), result.err)
			s.shareLimit(ctx, w, result.err)
			s.metrics.recordExchange(ctx, w, result.err)
			if result.err != nil {
				s.log.WarnContext(ctx, "witness did not cosign", slog.String("witness", w.key.Name()), slog.Any("reason", result.err))
			}
			results <- result
		})
	}
	return results, started
}

// collect receives the results of the running exchanges, whose number is pending. It
// returns the lines of the successful exchanges. Once the needed number has succeeded, it
// waits at most gracePeriod for the rest. If too few succeed, it returns the cause of the
// last [localError], or a nil error if there was none.
func collect(ctx context.Context, results <-chan exchangeResult, pending, needed int) (map[*witness][]byte, error) {
	lines := map[*witness][]byte{}
	var graceOver <-chan time.Time
	var local localError
	for ; pending > 0; pending-- {
		select {
		case result := <-results:
			if result.err == nil {
				lines[result.from] = result.line
			}
			// Remember the error if it is a localError.
			errors.As(result.err, &local)
		case <-graceOver:
			return lines, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if len(lines) >= needed && graceOver == nil {
			timer := time.NewTimer(gracePeriod)
			defer timer.Stop()
			graceOver = timer.C
		}
	}
	if len(lines) < needed {
		return lines, local.error
	}
	return lines, nil
}

// round runs exchange with the witnesses of r. If at least needed exchanges succeed, it
// returns their lines. It sends no request if too many witnesses are rate-limited for the
// round to succeed. Apart from errors of the database or of ctx, it fails with the first
// of these that applies:
//
//   - the cause of a [localError], if too few exchanges succeed and one of them had such
//     an error
//   - a [fork], if the witnesses show that the log has forked, even if enough exchanges
//     succeed
//   - a [missingError] whose text begins with errPrefix, if too few succeed
//
// Unless it returns early, round records its result and its time for
// [Sequencer.recentFailure]. The caller holds s.mu.
func (s *Sequencer) round(ctx context.Context, r rule, errPrefix string, needed int, exchange func(context.Context, *witness) exchangeResult) (map[*witness][]byte, error) {
	all := s.witnessesOf(r)
	unpaused, err := s.applySharedPauses(ctx, all)
	if err != nil {
		return nil, err
	}
	var lines map[*witness][]byte
	if unpaused >= needed {
		results, started := s.startExchanges(ctx, r.key.Name(), all, exchange)
		if lines, err = collect(ctx, results, started, needed); err != nil {
			return nil, err
		}
	}
	err = s.checkUndisputed(ctx, r, all)
	if err == nil && len(lines) < needed {
		err = newMissingError(errPrefix, needed, all, lines)
	}
	s.lastRoundErr = err
	s.lastRoundEnd = time.Now()
	return lines, err
}

// collectCosignatures obtains a quorum of cosignatures for signedNote, the checkpoint of
// tree. It returns the checkpoint with the cosignature lines appended, and the time at
// which the quorum had cosigned.
func (s *Sequencer) collectCosignatures(ctx context.Context, r rule, tree coordinator.Tree, signedNote []byte) ([]byte, attest.Time, error) {
	if err := s.takeTurn(ctx, r); err != nil {
		return nil, 0, err
	}
	// The signature leaves this process now, so the tree counts as signed even if it is
	// never published.
	s.signed = tree
	lines, err := s.round(ctx, r, "waiting for cosignatures", r.set.Quorum, s.cosignExchange(r, tree, signedNote))
	if err != nil {
		return nil, 0, err
	}
	note := signedNote
	for _, w := range s.witnessesOf(r) {
		// Limit the capacity, so that append copies and does not write into signedNote,
		// which slow exchanges may still be reading.
		note = append(note[:len(note):len(note)], lines[w]...)
	}
	at, _, err := r.set.Time(note)
	return note, at, err
}

// cosignExchange returns an exchange that requests a cosignature for signedNote, the
// checkpoint of tree. If the witness has cosigned a larger size that the database has
// reached too, the exchange fails with errOvertaken instead of a contradiction.
func (s *Sequencer) cosignExchange(r rule, tree coordinator.Tree, signedNote []byte) func(context.Context, *witness) exchangeResult {
	c := translog.Checkpoint{Origin: r.key.Name(), Size: tree.Size, Root: tree.Root}
	return func(ctx context.Context, w *witness) exchangeResult {
		line, err := w.cosign(ctx, c, signedNote, s.consistency)
		if ahead, ok := errors.AsType[*contradiction](err); ok && ahead.size > 0 {
			if newest, _, err := s.store.Committed(ctx); err == nil && ahead.size <= newest.Size {
				return exchangeResult{err: localError{errOvertaken}}
			}
		}
		return exchangeResult{line: line, err: err}
	}
}

// probeFailedWitnesses sends the checkpoint of tree to the witnesses whose last exchange
// failed and whose backoff is over, so that an idle replica detects their recovery. It does
// not wait for the responses, and does nothing if the policy has a checkpoint interval.
func (s *Sequencer) probeFailedWitnesses(ctx context.Context, r rule, tree coordinator.Tree) error {
	failed := slices.DeleteFunc(s.witnessesOf(r), func(w *witness) bool { return !w.failedAndIdle() })
	if len(failed) == 0 || r.interval > 0 { // with an interval, the next checkpoint serves as the probe
		return nil
	}
	if _, err := s.applySharedPauses(ctx, failed); err != nil {
		return err
	}
	signed, err := translog.Checkpoint{Origin: r.key.Name(), Size: tree.Size, Root: tree.Root}.Sign(r.key)
	if err == nil {
		s.startExchanges(ctx, r.key.Name(), failed, s.cosignExchange(r, tree, signed))
	}
	return err
}

// renewals determines when the newest checkpoint is cosigned again. Each suite accepts
// checkpoints up to a maximum age. A checkpoint is renewed after 1/renewals of the lowest
// of these ages and [policy.DefaultMaxCheckpointAge].
const renewals = 3

// renew obtains new cosignatures for the newest checkpoint if its cosignatures are
// getting old, or if the current policy requires other witnesses or another log key. Such
// a mismatch arises if another replica published the policy's log entry before it had
// loaded that policy. If no renewal is due, renew only probes the failed witnesses.
func (s *Sequencer) renew(ctx context.Context, r rule, tree coordinator.Tree) error {
	if !r.witnessed() {
		return nil
	}
	stored, note, err := s.store.Checkpoint(ctx)
	// If the sizes differ, another replica has published meanwhile, and there is nothing to
	// renew.
	if err != nil || stored.Size != tree.Size {
		return err
	}
	maxAge := policy.DefaultMaxCheckpointAge
	for _, suite := range s.trust.Newest().Suites {
		maxAge = min(maxAge, suite.CheckpointAge())
	}
	_, keyErr := translog.OpenCheckpoint(note, r.key.VerifierKey)
	// No renewal is due if a quorum of the current witnesses has cosigned the checkpoint,
	// it has the current log key's signature, and the cosignatures are recent.
	if at, _, err := r.set.Time(note); err == nil && keyErr == nil && time.Since(at.Time()) < maxAge/renewals {
		return s.probeFailedWitnesses(ctx, r, tree)
	}
	if err := s.checkSizeWithWitnesses(ctx, r); err != nil {
		return err
	}
	signed, err := translog.Checkpoint{Origin: r.key.Name(), Size: tree.Size, Root: tree.Root}.Sign(r.key)
	if err != nil {
		return err
	}
	note, at, err := s.collectCosignatures(ctx, r, tree, signed)
	if err != nil {
		return err
	}
	return s.store.Renew(ctx, tree.Size, note, at)
}

// newMissingError returns a [missingError] that lists each witness without an entry in
// lines, with the reason. The text appears on the pages of releases.
func newMissingError(errPrefix string, needed int, all []*witness, lines map[*witness][]byte) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%s: %d of %d witnesses", errPrefix, len(lines), needed)
	missing := slices.DeleteFunc(slices.Clone(all), func(w *witness) bool {
		_, answered := lines[w]
		return answered
	})
	for _, w := range missing {
		fmt.Fprintf(&text, ", %s %s", w.key.Name(), w.describeFault())
	}
	return &missingError{message: text.String(), removable: removable(missing)}
}

// removable returns the names of the missing witnesses that have failed. It returns nil if one of
// them contradicts the database: that witness may be all that keeps an old copy from forking the log.
func removable(missing []*witness) []string {
	var names []string
	for _, w := range missing {
		if w.contradicts() != nil {
			return nil
		}
		if w.failedOrNoAddress() {
			names = append(names, w.key.Name())
		}
	}
	return names
}

// rule holds the newest policy's settings for the log: the key that signs checkpoints, and
// the witnesses that must cosign a checkpoint before it is published.
type rule struct {
	key      attest.SigningKey
	set      translog.Witnesses
	urls     map[string]string // witness URLs by name; "" for a witness without an address
	interval time.Duration     // minimum time between two requests for cosignatures
}

func (r rule) witnessed() bool { return r.set.Quorum > 0 }

// rule returns the rule of the newest policy, and switches to that policy's log key if
// necessary. It first loads new policies from the store, because the entry of a policy that
// changes the log key must not be published under a checkpoint of the old key. The caller
// holds s.mu.
func (s *Sequencer) rule(ctx context.Context) (rule, error) {
	if s.trust == nil {
		return rule{key: s.key}, nil
	}
	stored, err := s.store.Policies(ctx, s.trust.Newest().Serial)
	if err != nil {
		return rule{}, err
	}
	for _, e := range stored {
		if err := s.trust.Add(e); err != nil {
			return rule{}, fmt.Errorf("stored policy %s: %w", e.Digest().Short(), err)
		}
	}
	newest := s.trust.Newest()
	if newest.Log.Key.String() != s.key.String() {
		if s.keyOf == nil {
			return rule{}, fmt.Errorf("policy %d names a log key that this coordinator does not have", newest.Serial)
		}
		key, err := s.keyOf(newest.Log.Key)
		if err != nil {
			return rule{}, fmt.Errorf("log key of policy %d: %w", newest.Serial, err)
		}
		if err := checkKey(key); err != nil {
			return rule{}, err
		}
		// The new log's witnesses may know a larger tree than the database has, so they
		// must be asked again.
		s.key, s.sizeConfirmed = key, false
	}
	r := rule{key: s.key, set: translog.WitnessesOf(newest.Witnesses), urls: map[string]string{}, interval: newest.CheckpointInterval.Duration()}
	for _, w := range newest.Witnesses.Keys {
		r.urls[w.Key.Name()] = cmp.Or(s.endpoints[w.Key.Name()], w.URL)
	}
	return r, nil
}

// openStored verifies and parses a checkpoint from the database. The checkpoint may be
// signed with the log key of an earlier policy, even one that is older than the first
// policy in s.trust. So openStored also accepts the keys of the unverified policies in the
// database, which is sufficient for a checkpoint from the same database. If no key fits,
// the error wraps [coordinator.ErrForked].
func (s *Sequencer) openStored(ctx context.Context, note []byte) (translog.Checkpoint, error) {
	c, err := translog.OpenCheckpoint(note, s.key.VerifierKey)
	// Build this error now, while err still says why the current key does not fit.
	errUnknownKey := fmt.Errorf("%w: newest checkpoint: %w", coordinator.ErrForked, err)
	switch {
	case err == nil:
		return c, nil
	case s.trust == nil:
		return translog.Checkpoint{}, errUnknownKey
	}
	stored, err := s.store.Policies(ctx, 0)
	if err != nil {
		return translog.Checkpoint{}, err
	}
	for _, v := range s.trust.Since(0) {
		stored = append(stored, v.Envelope)
	}
	for _, e := range stored {
		p, parseErr := policy.Parse(e.Payload)
		if parseErr != nil {
			continue
		}
		if c, err := translog.OpenCheckpoint(note, p.Log.Key); err == nil {
			return c, nil
		}
	}
	return translog.Checkpoint{}, errUnknownKey
}

// newSeen returns the [coordinator.Seen] for note, a signed checkpoint. at is when a quorum
// of witnesses had cosigned it. The store uses the result to confirm the decisions that
// this checkpoint is the first to cover.
func (s *Sequencer) newSeen(note []byte, at attest.Time) coordinator.Seen {
	// Cache each policy that accepts the checkpoint, so that its signatures are not
	// verified again for each decision.
	verified := map[attest.Digest]bool{}
	cosigned := func(v *policy.Version) bool {
		verified[v.Digest] = verified[v.Digest] || accepted(note, v)
		return verified[v.Digest]
	}
	return coordinator.Seen{At: at, Confirm: func(c coordinator.Case, d attest.Decision, seen policy.Seen) error {
		return s.confirm(c, d, seen, cosigned)
	}}
}

// confirm checks that the witnesses cosigned the decision d in time, under the policy of
// its release c. cosigned reports whether the checkpoint satisfies a policy. An error that
// wraps [policy.ErrTooLate] makes the release expire.
func (s *Sequencer) confirm(c coordinator.Case, d attest.Decision, seen policy.Seen, cosigned func(*policy.Version) bool) error {
	version, known := s.trust.ByDigest(c.Opening.Policy)
	if !known {
		// The policy is older than the first policy in s.trust. The release's next attempt
		// uses a newer one.
		return fmt.Errorf("%w: policy %d of the release is no longer known", policy.ErrTooLate, c.Opening.PolicySerial)
	}
	if version.Witnesses.IsZero() {
		return nil
	}
	if !cosigned(version) {
		// The signer would never accept this decision. The next attempt uses the new
		// policy.
		return fmt.Errorf("%w: the witnesses or the log key of policy %d were replaced before the decision was cosigned", policy.ErrTooLate, version.Serial)
	}
	c.Policy = version
	return policy.Confirm(c.Case, d, seen)
}
