package coordinator

import (
	"context"
	"errors"
	"log/slog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// Disputed holds the stored envelopes against which a complaint about a release is checked.
// A complaint is a rebuilder's proof that a decision left out one of its statements. The
// proof relies on the receipt that the coordinator signed for that statement.
type Disputed struct {
	Opening, Request, Decision *attest.Envelope
	Statements                 []*attest.Envelope // all stored statements of the rebuilder about the release
}

// Complaint is a justified complaint, ready to be stored.
type Complaint struct {
	attest.Complaint

	Digest attest.Digest
	Vote   bool // the omitted statement is a vote, not a failure report
}

// ComplaintView is a complaint in the published log.
type ComplaintView struct {
	Release   attest.Digest
	Rebuilder string
	Operator  string
	Vote      bool // the omitted statement is a vote, not a failure report
	Complaint attest.Digest
	Receipt   attest.Digest
	Statement attest.Digest
	LogIndex  int64
	At        attest.Time // when the coordinator accepted it
}

// Complain verifies a rebuilder's complaint that a decision omits one of its statements,
// and logs the complaint with its proof. It refuses an unjustified complaint with the
// reason.
//
// The complaint may accuse this coordinator. A coordinator that drops it is detected,
// because the rebuilder checks that the complaint appears in the log.
func (c *Coordinator) Complain(ctx context.Context, rebuilder string, q bus.ComplainRequest) bus.ComplainReply {
	stored, err := c.complain(ctx, rebuilder, q)
	if err != nil {
		c.metrics.complaints.WithLabelValues(complaintRefused).Inc()
		c.log.WarnContext(ctx, "complaint refused", slog.Any("rebuilder", rebuilder), slog.Any("reason", err))
		return bus.ComplainReply{Error: toBusError(err)}
	}
	return bus.ComplainReply{Complaint: stored}
}

func (c *Coordinator) complain(ctx context.Context, rebuilder string, q bus.ComplainRequest) (attest.Digest, error) {
	none := attest.Digest{}
	if q.Complaint == nil || q.Receipt == nil || q.Statement == nil {
		return none, bus.Errorf(bus.KindInvalid, "a complaint requires the receipt and the statement that it names")
	}
	claimed, err := attest.ParseComplaint(q.Complaint.Payload)
	if err != nil {
		return none, err
	}
	if claimed.Rebuilder != rebuilder {
		return none, bus.Errorf(bus.KindDenied, "complaint of rebuilder %q came on the connection of %q", claimed.Rebuilder, rebuilder)
	}
	if err := c.refreshPolicies(ctx); err != nil {
		return none, err
	}
	d, err := c.store.Disputed(ctx, claimed.Release, rebuilder)
	if errors.Is(err, ErrNotFound) {
		return none, bus.Errorf(bus.KindNotFound, "the decision about release %s is not public yet", claimed.Release.Short())
	}
	if err != nil {
		return none, err
	}
	opening, err := attest.ParseOpening(d.Opening.Payload)
	if err != nil {
		return none, err
	}
	// If the policy is unknown, version is nil, and Judge refuses the complaint.
	version, _ := c.trust.ByDigest(opening.Policy)
	justified, err := policy.Dispute{
		Policy: version, Newest: c.trust.Newest(), Opening: d.Opening, Request: d.Request, Decision: d.Decision,
		Complaint: q.Complaint, Receipt: q.Receipt, Statement: q.Statement, Listed: d.Statements,
	}.Judge()
	if err != nil {
		return none, err
	}
	statement, err := attest.ParseRebuild(q.Statement.Payload)
	if err != nil {
		return none, err
	}
	entry, err := c.newRecordEntry(attest.RecordComplaint, q.Complaint, q.Receipt, q.Statement)
	if err != nil {
		return none, err
	}
	complaintDigest := q.Complaint.Digest()
	stored, created, err := c.store.Complain(ctx, Complaint{justified, complaintDigest, statement.Outcome == attest.Built}, entry)
	if err != nil {
		return none, err
	}
	if created {
		c.metrics.complaints.WithLabelValues(complaintTaken).Inc()
		c.log.ErrorContext(ctx, "a rebuilder complains that a decision omits its counted statement",
			slog.Any("rebuilder", rebuilder), slog.Any("release", justified.Release), slog.Any("decision", justified.Decision),
			slog.Any("statement", justified.Statement), slog.Any("complaint", complaintDigest))
	}
	return stored, nil
}
