package monitor

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// complaint is a rebuilder's logged complaint that has not been judged yet. With a
// complaint, a rebuilder claims that a decision left out its statement, although the
// coordinator signed a receipt that the statement was counted.
type complaint struct {
	// Entry is the complaint's index in the log, and By is the rebuilder's name.
	Entry   int64         `json:"entry"`
	Release attest.Digest `json:"release"`
	By      string        `json:"by"`
	// A complaint has three parts: the complaint itself, the receipt and the statement.
	// Bodies holds their digests without the signatures, and Envelopes their digests with the
	// signatures.
	Bodies    []attest.Digest `json:"bodies"`
	Envelopes []attest.Digest `json:"envelopes"`
	Newest    attest.Digest   `json:"newest"` // the newest policy before the entry
	Since     attest.Time     `json:"since"`  // when it was seen in the log
	Next      attest.Time     `json:"next"`   // when to try again
}

// queueComplaint queues e if it is a valid complaint. Judging it requires the evidence of
// its release, which the log's entries do not contain.
func (a *auditor) queueComplaint(e *translog.Entry, fact *translog.Fact) {
	if fact.Kind != translog.KindComplaint || fact.Problem != "" {
		return
	}
	record, err := attest.ParseRecord(e.Envelope.Payload)
	if err != nil {
		return // the follower has already parsed it
	}
	a.complaints = append(a.complaints, complaint{
		Entry: e.Index, Release: fact.Record.Release, By: fact.Record.By,
		Bodies: record.Bodies, Envelopes: record.Envelopes, Newest: a.follower.InForce().Digest,
	})
}

// takeComplaints returns the queued complaints and empties the queue.
func (a *auditor) takeComplaints() []complaint {
	taken := a.complaints
	a.complaints = nil
	return taken
}

// judgeComplaint returns a [Complaint] alarm if c is justified, as [policy.Dispute.Judge]
// defines it, and an [UnjustifiedComplaint] alarm if it is not. An error means that c
// cannot be judged yet; it wraps [ErrUnreachable] if the log is unreachable.
func (a *auditor) judgeComplaint(ctx context.Context, c complaint) (Alarm, error) {
	kind := Complaint
	what, err := a.dispute(ctx, c)
	if errors.Is(err, policy.ErrUnjustified) {
		kind, what = UnjustifiedComplaint, err.Error()
	} else if err != nil {
		return Alarm{}, err
	}
	return alarm(kind, c.cause(), "rebuilder %s complains about the decision on %s: %s", c.By, a.describeRelease(c.Release), what).withEntry(c.Entry, c.Release), nil
}

// unjudgedAlarm returns the alarm for a complaint that cannot be judged because of err.
func (a *auditor) unjudgedAlarm(c complaint, err error) Alarm {
	return alarm(Complaint, c.cause(), "rebuilder %s complains about the decision on %s; the complaint cannot be checked: %v", c.By, a.describeRelease(c.Release), err).
		withEntry(c.Entry, c.Release)
}

func (c complaint) cause() string { return fmt.Sprintf("entry %d", c.Entry) }

// dispute checks c against the release's evidence, and describes the statement that the
// decision omitted. The error wraps [policy.ErrUnjustified] if the complaint is
// unjustified. Any other error means that it cannot be judged.
func (a *auditor) dispute(ctx context.Context, c complaint) (string, error) {
	r, known := a.follower.Release(c.Release)
	newest, _ := a.follower.Chain().ByDigest(c.Newest)
	// The parts are the complaint, the receipt and the statement, in this order.
	const parts = 3
	if !known || r.Decision == nil || len(c.Bodies) != parts || len(c.Envelopes) != parts {
		return "", fmt.Errorf("%w: it has %d parts and refers to no decision in the log", policy.ErrUnjustified, len(c.Bodies))
	}
	bodies := make([]*attest.Envelope, parts)
	record := attest.Record{Bodies: c.Bodies, Envelopes: c.Envelopes}
	for i, digest := range c.Bodies {
		var err error
		if bodies[i], err = a.log.Body(ctx, digest); err != nil {
			return "", err
		}
		if !record.Brings(i, bodies[i]) {
			return "", fmt.Errorf("%w: another envelope is served as body %v", ErrMissing, digest)
		}
	}
	bundle, err := a.log.Evidence(ctx, c.Release)
	if err != nil {
		return "", err
	}
	d := policy.Dispute{
		Policy: r.Policy, Newest: newest, Opening: bundle.Opening, Request: bundle.Request, Decision: bundle.Decision.Envelope,
		Complaint: bodies[0], Receipt: bodies[1], Statement: bodies[2], Listed: bundle.Votes,
	}
	if d.Opening.Digest() != c.Release || d.Decision == nil || d.Decision.Digest() != r.Decision.Statement {
		return "", fmt.Errorf("%w: the evidence does not match the decision in log entry %d", ErrMissing, r.Decision.Index)
	}
	// The opening and the decision are in the log with valid signatures. A server that
	// serves them with invalid signatures must not make the complaint look unjustified.
	_, badOpening := attest.OpenOpening(d.Opening, r.Policy.CoordinatorKey)
	_, badDecision := attest.OpenDecision(d.Decision, r.Policy.SignerKey)
	if err := errors.Join(badOpening, badDecision); err != nil {
		return "", fmt.Errorf("%w: the evidence differs from the log: %w", ErrMissing, err)
	}
	if _, err := d.Judge(); err != nil {
		return "", err
	}
	return describeOmission(bodies[2], bundle)
}

// describeOmission describes statement, which the decision in b should have listed.
func describeOmission(statement *attest.Envelope, b *evidence.Bundle) (string, error) {
	s, err := attest.ParseRebuild(statement.Payload)
	if err != nil {
		return "", err
	}
	d, err := attest.ParseDecision(b.Decision.Envelope.Payload)
	if err != nil {
		return "", err
	}
	switch {
	case s.Outcome != attest.Built:
		return fmt.Sprintf("its counted report of %s was left out", s.Outcome), nil
	case s.Set == d.Set:
		return "its counted vote for the decided files was left out", nil
	}
	return "its counted vote for OTHER files was left out; dissent was hidden", nil
}
