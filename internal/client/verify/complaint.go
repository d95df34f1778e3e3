package verify

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
)

// Justified is a complaint that proves that a decision leaves out a counted statement.
type Justified struct {
	Release   attest.Digest  `json:"release"`
	Rebuilder string         `json:"rebuilder"`
	Statement attest.Digest  `json:"statement"` // that the decision leaves out
	Outcome   attest.Outcome `json:"outcome"`
	Dissents  bool           `json:"dissents"` // the statement is a vote for other files than the decided ones
	TooLate   bool           `json:"too_late"` // nothing may be signed on the decision
	WhyLate   string         `json:"-"`
}

// Complaint checks a complaint from an agent's spool against the evidence in the file bundle,
// which may be of a decision that witnesses saw too late. A complaint that is not justified is
// failure.Unverified.
func Complaint(complaint, bundle string, trust evidence.Trust) (Justified, error) {
	b, err := ReadBundle(bundle)
	if err != nil {
		return Justified{}, err
	}
	report, err := evidence.Reevaluate(b, trust)
	if err != nil {
		return Justified{}, err
	}
	data, err := userfile.ReadJSON(complaint, bus.MaxRequest)
	if err != nil {
		return Justified{}, err
	}
	q, err := bus.DecodeComplaint(data)
	if err != nil {
		return Justified{}, invalid(complaint, err)
	}
	c, err := policy.Dispute{
		Policy: report.Policy, Opening: b.Opening, Request: b.Request, Decision: b.Decision.Envelope,
		Complaint: q.Complaint, Receipt: q.Receipt, Statement: q.Statement, Listed: b.Votes,
	}.Judge()
	if err != nil {
		return Justified{}, invalid(complaint, err)
	}
	s, err := attest.ParseRebuild(q.Statement.Payload)
	if err != nil {
		return Justified{}, err
	}
	j := Justified{
		Release: c.Release, Rebuilder: c.Rebuilder, Statement: c.Statement,
		Outcome: s.Outcome, Dissents: s.Outcome == attest.Built && s.Set != report.Decision.Set,
	}
	if report.TooLate != nil {
		j.TooLate, j.WhyLate = true, report.TooLate.Error()
	}
	return j, nil
}
