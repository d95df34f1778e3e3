package verify

import (
	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// Justified describes a valid complaint. A complaint is a rebuilder's proof that a decision
// left out its statement, such as a vote, although the coordinator had signed a receipt
// that it counted the statement.
type Justified struct {
	Release   attest.Digest `json:"release"`
	Rebuilder string        `json:"rebuilder"`
	Statement attest.Digest `json:"statement"` // the statement that the decision omits
	// the result of the build in that statement
	Outcome  attest.Outcome `json:"outcome"`
	Dissents bool           `json:"dissents"` // the statement is a vote for other files than the decided ones
	TooLate  bool           `json:"too_late"` // witnesses saw the decision too late, so it permits no signature
	// the explanation of TooLate
	WhyLate string `json:"-"`
}

// Complaint checks the file at complaintPath, which comes from a rebuilder's spool
// directory, against the evidence at bundlePath. An unjustified complaint yields a
// [failure.Unverified] error.
//
// The evidence may be of a decision that the log's witnesses saw too late, provided that it
// has no signatures; see [evidence.Reevaluate].
func Complaint(complaintPath, bundlePath string, trust evidence.Trust) (Justified, error) {
	b, err := ReadBundle(bundlePath)
	if err != nil {
		return Justified{}, err
	}
	report, err := evidence.Reevaluate(b, trust)
	if err != nil {
		return Justified{}, err
	}
	file, err := readComplaint(complaintPath)
	if err != nil {
		return Justified{}, err
	}
	judged, err := policy.Dispute{
		Policy: report.Policy, Opening: b.Opening, Request: b.Request, Decision: b.Decision.Envelope,
		Complaint: file.Complaint, Receipt: file.Receipt, Statement: file.Statement, Listed: b.Votes,
	}.Judge()
	if err != nil {
		return Justified{}, invalid(complaintPath, err)
	}
	statement, err := attest.ParseRebuild(file.Statement.Payload)
	if err != nil {
		return Justified{}, err
	}
	j := Justified{
		Release: judged.Release, Rebuilder: judged.Rebuilder, Statement: judged.Statement,
		Outcome: statement.Outcome, Dissents: statement.Outcome == attest.Built && statement.Set != report.Decision.Set,
	}
	if report.TooLate != nil {
		j.TooLate = true
		j.WhyLate = report.TooLate.Error()
	}
	return j, nil
}

// maxComplaint limits the size of a complaint file, in bytes. The bus accepts no larger
// request.
const maxComplaint = 1 << 20

// complaintFile is how a rebuilder stores a complaint: as the request that it sends on the bus.
type complaintFile struct {
	Complaint *attest.Envelope `json:"complaint"`
	Receipt   *attest.Envelope `json:"receipt"`
	Statement *attest.Envelope `json:"statement"`
}

func readComplaint(path string) (*complaintFile, error) {
	data, err := userfile.ReadJSON(path, maxComplaint)
	if err != nil {
		return nil, err
	}
	var c complaintFile
	if err := json.Unmarshal(data, &c, json.RejectUnknownMembers(true)); err != nil {
		return nil, refusedf("%s: message is malformed: %w", path, savedtext.PlainJSONError(err))
	}
	if c.Complaint == nil || c.Receipt == nil || c.Statement == nil {
		return nil, refusedf("%s: complaint, receipt or statement is missing", path)
	}
	return &c, nil
}
