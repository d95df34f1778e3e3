package dashboard

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// Complaint is a rebuilder's public proof that the decision on a release left out its
// statement, although the coordinator had signed a receipt for that statement. See
// [attest.Complaint].
type Complaint struct {
	Rebuilder string      `json:"rebuilder"`
	Operator  string      `json:"operator"`
	Sentence  string      `json:"sentence"`
	At        attest.Time `json:"at"` // when the coordinator stored it
	// Index is the complaint's position in the log.
	Index     int64  `json:"index"`
	Entry     string `json:"entry"`     // URL of the log entry
	Complaint string `json:"complaint"` // URL of the signed complaint
	Receipt   string `json:"receipt"`   // URL of the receipt that confirms the statement
	Statement string `json:"statement"` // URL of the statement that the decision omits
}

func (b *Board) complaintsOf(ctx context.Context, release attest.Digest) ([]Complaint, error) {
	all, err := b.reader.Complaints(ctx, release)
	if err != nil {
		return nil, err
	}
	var out []Complaint
	for _, c := range all {
		out = append(out, Complaint{
			Rebuilder: c.Rebuilder, Operator: c.Operator, Sentence: describeComplaint(c), At: c.At, Index: c.LogIndex,
			Entry:     fmt.Sprintf("/log/%d", c.LogIndex),
			Complaint: fmt.Sprintf("/body/%v", c.Complaint), Receipt: fmt.Sprintf("/body/%v", c.Receipt), Statement: fmt.Sprintf("/body/%v", c.Statement),
		})
	}
	return out, nil
}

// describeComplaint says in one sentence what a rebuilder complains about.
func describeComplaint(c coordinator.ComplaintView) string {
	// A rebuilder's statement is a vote, or a report that its build failed.
	what := "report"
	if c.Vote {
		what = "vote"
	}
	return fmt.Sprintf("%s of %s complains that this decision leaves out its %s, although a signed receipt of the coordinator confirms that it is counted.",
		c.Rebuilder, c.Operator, what)
}
