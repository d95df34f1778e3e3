package rebuilder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/bus"
)

// handleDecision handles the logged decision e. A decision lists the rebuilders'
// statements, such as votes, that the signer considered. If it omits one for which the
// coordinator signed a receipt, the rebuilder can prove that in the log with a complaint.
//
// If e is valid and omits the statement in the spool (the rebuilder's directory of state),
// handleDecision stores e and calls dispute.
func (a *Agent) handleDecision(ctx context.Context, e *attest.Envelope) error {
	unverified, err := attest.ParseDecision(e.Payload)
	if err != nil {
		return nil //nolint:nilerr // not a valid decision
	}
	hasStatement, err := a.Spool.has(unverified.Release, voteFile)
	if err != nil || !hasStatement {
		return err
	}
	// Wake the loop that uploads build logs, which the coordinators request once a release
	// is decided.
	select {
	case a.decisionLogged <- struct{}{}:
	default: // a signal is already pending
	}
	v, err := a.Spool.Vote(unverified.Release)
	if err != nil {
		return err
	}
	version, known := a.Trust.ByDigest(unverified.Policy)
	if !known {
		if err := a.refreshPolicies(ctx); err != nil {
			return err
		}
		version, known = a.Trust.ByDigest(unverified.Policy)
	}
	if !known {
		return a.reportInvalidEntry(ctx, "decision about release %s under policy %d, which does not follow from the pinned one, or is older", unverified.Release, unverified.PolicySerial)
	}
	decision, err := attest.OpenDecision(e, version.SignerKey)
	if err != nil {
		return a.reportInvalidEntry(ctx, "decision about release %s: %w", unverified.Release, err)
	}
	if slices.Contains(decision.Votes, v.Envelope.Digest()) {
		return nil
	}
	if kept, err := a.Spool.has(decision.Release, decisionFile); kept || err != nil {
		return err // already stored: the entry is being read again after a restart
	}
	if err := a.Spool.PutDecision(decision.Release, v.Envelope.Digest(), e); err != nil {
		return err
	}
	return a.dispute(decision.Release)
}

// disputeAfterReceipt is called when statement gets its receipt. It disputes a decision
// that omitted the statement and was logged before the receipt arrived.
func (a *Agent) disputeAfterReceipt(statement attest.Digest) error {
	if release, lacks := a.Spool.Lacking()[statement]; lacks {
		return a.dispute(release)
	}
	return nil
}

// disputeAll calls dispute for every stored decision that omits a statement.
func (a *Agent) disputeAll() error {
	for _, release := range a.Spool.Lacking() {
		if err := a.dispute(release); err != nil {
			return err
		}
	}
	return nil
}

// dispute makes a complaint about the stored decision on release, which omits the
// rebuilder's statement. There are three outcomes:
//
//   - The receipt or the key is not available yet. dispute returns nil, and is called
//     again later.
//   - The complaint would be unjustified, because the receipt does not confirm the
//     statement as counted, or the decision had a valid reason to omit it. dispute drops
//     the stored decision.
//   - Otherwise dispute stores the complaint durably, and wakes complaintLoop to send it.
//
// It stores at most one complaint for a release.
func (a *Agent) dispute(release attest.Digest) error {
	a.complaintMu.Lock()
	defer a.complaintMu.Unlock()
	if hasComplaint, err := a.Spool.has(release, complaintFile); hasComplaint || err != nil {
		return err
	}
	receipt, err := a.Spool.Receipt(release)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the receipt may still arrive
	}
	if err != nil {
		return err
	}
	decision, err := a.Spool.Decision(release)
	if err != nil {
		return err
	}
	v, err := a.Spool.Vote(release)
	if err != nil {
		return err
	}
	c := attest.Complaint{
		Rebuilder: a.Name, Release: release, Decision: decision.Digest(), Statement: v.Envelope.Digest(),
		Receipt: receipt.Digest(), Issued: attest.At(time.Now()),
	}
	q := bus.ComplainRequest{Receipt: receipt, Statement: v.Envelope}
	q.Complaint, err = c.Seal(a.Key)
	if errors.Is(err, sshagent.ErrUnavailable) {
		a.complaintNeedsKey.Store(true)
		a.metrics.failures.WithLabelValues("key").Inc()
		a.Log.Warn("waiting for ssh-agent to sign a complaint", slog.Any("release", release), slog.Any("reason", err))
		return nil
	} else if err != nil {
		return err
	}
	if err := a.checkJustified(release, decision, q); errors.Is(err, policy.ErrUnjustified) {
		a.Log.Info("the decision omits our statement for a valid reason", slog.Any("release", release), slog.Any("reason", err))
		return a.Spool.DropDecision(release)
	} else if err != nil {
		return err
	}
	if err := a.Spool.PutComplaint(release, q); err != nil {
		return err
	}
	a.metrics.complaints.Inc()
	a.Log.Error("the decision omits our statement, which was counted; publishing a complaint",
		slog.Any("release", release), slog.Any("decision", c.Decision), slog.Any("statement", c.Statement),
		slog.Any("complaint", q.Complaint.Digest()), slog.String("file", a.Spool.path(release, complaintFile)))
	select {
	case a.complaintReady <- struct{}{}:
	default: // a delivery is about to begin, and will see this one too
	}
	return nil
}

// checkJustified judges the agent's own complaint q in the same way as coordinators and
// monitors will. The error wraps [policy.ErrUnjustified] if it is unjustified.
func (a *Agent) checkJustified(release attest.Digest, decision *attest.Envelope, q bus.ComplainRequest) error {
	task, err := a.Spool.Task(release)
	if err != nil {
		return err
	}
	opening, err := attest.ParseOpening(task.Opening.Payload)
	if err != nil {
		return err
	}
	// An unknown policy is nil here, and Judge then finds the complaint unjustified.
	version, _ := a.Trust.ByDigest(opening.Policy)
	_, err = policy.Dispute{
		Policy: version, Newest: a.Trust.Newest(), Opening: task.Opening, Request: task.Request, Decision: decision,
		Complaint: q.Complaint, Receipt: q.Receipt, Statement: q.Statement,
	}.Judge()
	return err
}

// complaintLoop sends complaints until ctx ends. It sends a new complaint at once, and
// repeats it at intervals of a.Patience until it is in the log.
func (a *Agent) complaintLoop(ctx context.Context) error {
	for {
		if err := a.sendComplaints(ctx); err != nil && ctx.Err() == nil {
			a.metrics.failures.WithLabelValues("complaint").Inc()
			a.Log.WarnContext(ctx, "sending complaints failed, retrying; if this continues, publish the files yourself (docs/operate/troubleshooting.md)", slog.Any("reason", err))
		}
		a.metrics.unpublishedComplaints.Set(float64(len(a.Spool.Unheard())))
		timer := time.NewTimer(a.Patience)
		select {
		case <-ctx.Done():
		case <-a.complaintReady:
		case <-timer.C:
		}
		timer.Stop()
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// sendComplaints signs the complaints that were waiting for the key, and sends the
// complaints that have not been seen in the log yet. It stops if the coordinator is
// unavailable.
func (a *Agent) sendComplaints(ctx context.Context) error {
	var undelivered []error
	if a.complaintNeedsKey.Swap(false) {
		if err := a.disputeAll(); err != nil {
			a.complaintNeedsKey.Store(true)
			undelivered = append(undelivered, err)
		}
	}
	for _, release := range a.Spool.Unheard() {
		q, err := a.Spool.Complaint(release)
		if err == nil {
			_, err = a.Bus.Complain(ctx, a.Name, q)
		}
		if err != nil {
			undelivered = append(undelivered, fmt.Errorf("complaint %s: %w", a.Spool.path(release, complaintFile), err))
		}
		if bus.KindOf(err) == bus.KindUnavailable {
			break // the remaining complaints would fail too
		}
	}
	return errors.Join(undelivered...)
}

// handleRecord checks whether e is a coordinator's record that logs one of this rebuilder's
// complaints, together with the receipt and statement that justify it. If so, it marks the
// complaint as published.
func (a *Agent) handleRecord(e translog.Entry) error {
	unheard := a.Spool.Unheard()
	if len(unheard) == 0 {
		return nil
	}
	record, err := attest.OpenRecord(e.Envelope, a.Trust.Newest().CoordinatorKey)
	if err != nil || record.Kind != attest.RecordComplaint {
		return nil //nolint:nilerr // not a valid complaint record
	}
	for _, release := range unheard {
		ours, err := a.Spool.Complaint(release)
		if err != nil {
			return err
		}
		// A complaint record names three envelopes, in this order. Brings compares the
		// envelope at a position with ours.
		if !record.Brings(0, ours.Complaint) || !record.Brings(1, ours.Receipt) || !record.Brings(2, ours.Statement) {
			continue
		}
		// The record has only their digests. The log must also serve the envelopes
		// themselves.
		for i, d := range record.Bodies {
			if !slices.ContainsFunc(e.Bodies, func(b *attest.Envelope) bool { return record.Brings(i, b) }) {
				return alarm("body %s of our complaint is missing", d.Short())
			}
		}
		if err := a.Spool.Heard(release, ours.Complaint.Digest(), e.Index); err != nil {
			return err
		}
		a.metrics.unpublishedComplaints.Set(float64(len(unheard) - 1))
		a.Log.Warn("the log shows our complaint", slog.Any("release", release), slog.Int64("entry", e.Index))
		return nil
	}
	return nil
}

// If a logged decision omits a statement that the coordinator confirmed with a signed
// receipt, the rebuilder publishes a complaint in the log. The spool, the rebuilder's
// directory of state, records each step in a file of the release: the decision, the
// complaint, and the complaint's publication. logPositionFile is at the top of the spool.
const (
	decisionFile    = "decision.json"
	complaintFile   = "complaint.json"
	publishedFile   = "published.json"
	logPositionFile = "place.json"

	// maxLogPosition is the maximum size of logPositionFile, in bytes.
	maxLogPosition = 16 << 10
)

// logPosition records how far the rebuilder has read the log. It describes the Merkle tree
// of the entries read so far, which was verified against a checkpoint.
type logPosition struct {
	Origin string          `json:"origin"`
	Size   int64           `json:"size"`
	Edge   []attest.Digest `json:"edge"` // the subtree hashes needed to append further entries
}

// published is the content of publishedFile: a complaint's digest and its index in the log.
type published struct {
	Complaint attest.Digest `json:"complaint"`
	Index     int64         `json:"index"`
}

// loadComplaint restores the in-memory state of release: either a complaint that is not in
// the log yet, or a decision that omits the spool's statement and has no complaint yet.
func (s *Spool) loadComplaint(release attest.Digest) error {
	exists := map[string]bool{}
	for _, name := range []string{decisionFile, complaintFile, publishedFile} {
		var err error
		if exists[name], err = s.has(release, name); err != nil {
			return err
		}
	}
	switch {
	// A published complaint needs no more work.
	case exists[publishedFile]:
	case exists[complaintFile]:
		if _, err := s.Complaint(release); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unpublished[release] = true
	case exists[decisionFile]:
		v, err := s.Vote(release)
		if err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.omitted[v.Envelope.Digest()] = release
	}
	return nil
}

func (s *Spool) hasUnpublishedComplaint(release attest.Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unpublished[release]
}

// Unheard returns the releases whose complaint has not been seen in the log yet, sorted by
// id.
func (s *Spool) Unheard() []attest.Digest {
	s.mu.Lock()
	defer s.mu.Unlock()
	releases := slices.Collect(maps.Keys(s.unpublished))
	attest.SortDigests(releases)
	return releases
}

// Lacking returns the statements that a stored decision omits and that have no complaint
// yet, each mapped to its release. [Spool.PutDecision] adds a statement, and
// [Spool.PutComplaint] and [Spool.DropDecision] remove it.
func (s *Spool) Lacking() map[attest.Digest]attest.Digest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.omitted)
}

func (s *Spool) clearOmitted(release attest.Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.omitted, func(_, r attest.Digest) bool { return r == release })
}

// PutDecision stores the decision e about release, which omits the spool's statement. The
// decision must be kept because a complaint needs the statement's receipt, which may arrive
// later.
func (s *Spool) PutDecision(release, statement attest.Digest, e *attest.Envelope) error {
	data, err := e.Encode()
	if err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	if err := s.write(release, decisionFile, data); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.omitted[statement] = release
	return nil
}

// Decision returns the decision that [Spool.PutDecision] stored, or fs.ErrNotExist.
func (s *Spool) Decision(release attest.Digest) (*attest.Envelope, error) {
	return read(s, release, decisionFile, attest.ParseEnvelope)
}

// DropDecision removes a stored decision that gives no cause for a complaint.
func (s *Spool) DropDecision(release attest.Digest) error {
	if err := errors.Join(os.Remove(s.path(release, decisionFile)), durable.SyncDirectory(s.path(release))); err != nil {
		return fmt.Errorf("clearing spool: %w", err)
	}
	s.clearOmitted(release)
	return nil
}

// Receipt returns the receipt or rejection of a release's statement, or fs.ErrNotExist if
// there is none.
func (s *Spool) Receipt(release attest.Digest) (*attest.Envelope, error) {
	return read(s, release, receiptFile, attest.ParseEnvelope)
}

// PutComplaint durably stores a signed complaint. It returns an error if the release
// already has one.
func (s *Spool) PutComplaint(release attest.Digest, q bus.ComplainRequest) error {
	made, err := s.has(release, complaintFile)
	if err != nil {
		return err
	}
	if made {
		return fmt.Errorf("release %s already has a complaint", release)
	}
	data, err := attest.MarshalCanonical(q)
	if err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	if err := s.write(release, complaintFile, data); err != nil {
		return err
	}
	s.clearOmitted(release)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unpublished[release] = true
	return nil
}

// Complaint returns the complaint about a release, or fs.ErrNotExist if there is none.
func (s *Spool) Complaint(release attest.Digest) (bus.ComplainRequest, error) {
	return read(s, release, complaintFile, func(data []byte) (bus.ComplainRequest, error) {
		q, err := bus.DecodeComplaint(data)
		if err != nil {
			return q, err
		}
		c, err := attest.ParseComplaint(q.Complaint.Payload)
		if err == nil && c.Release != release {
			err = errors.New("it holds a complaint about another release")
		}
		return q, err
	})
}

// Heard records that the complaint about release is in the log at index.
func (s *Spool) Heard(release, complaint attest.Digest, index int64) error {
	data, err := attest.MarshalCanonical(published{complaint, index})
	if err != nil {
		return fmt.Errorf("spool: %w", err)
	}
	if err := s.write(release, publishedFile, data); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.unpublished, release)
	return nil
}

// logPosition returns how far the log has been read, or fs.ErrNotExist if no position is
// stored.
func (s *Spool) logPosition() (logPosition, error) {
	path := filepath.Join(s.dir, logPositionFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return logPosition{}, err
	}
	var p logPosition
	if err == nil {
		err = attest.UnmarshalStrict(data, maxLogPosition, &p)
	}
	if err != nil {
		return logPosition{}, fmt.Errorf("%s is damaged: %w; restore it, or remove it: the rebuilder then starts at the newest log entry and skips the decisions in between", path, err)
	}
	return p, nil
}

func (s *Spool) putLogPosition(p logPosition) error {
	data, err := attest.MarshalCanonical(p)
	if err == nil {
		err = durable.Replace(filepath.Join(s.dir, logPositionFile), data, fileMode)
	}
	if err != nil {
		return fmt.Errorf("storing the log position in the spool: %w", err)
	}
	return nil
}
