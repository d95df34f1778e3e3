package evidencetest

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
)

// Complain returns a complaint by the rebuilder with key that the release's decision omits
// statement. It also returns the coordinator's receipt, which confirms that statement
// arrived in time to be counted. It does not check that the complaint is justified.
func (r *Release) Complain(tb testing.TB, key attest.SigningKey, statement *attest.Envelope) (complaint, receipt *attest.Envelope) {
	tb.Helper()
	receipt = seal(tb, r.World.Coordinator, attest.Receipt{
		Coordinator: r.World.Coordinator.Name(), Rebuilder: key.Name(), Issued: r.opening.Opened + 70, Counted: []attest.Digest{statement.Digest()},
	})
	complaint = seal(tb, key, attest.Complaint{
		Rebuilder: key.Name(), Release: r.ID, Decision: r.Decision.Digest(), Statement: statement.Digest(), Receipt: receipt.Digest(),
		Issued: r.decided.Decided + 60,
	})
	return complaint, receipt
}
