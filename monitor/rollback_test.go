package monitor_test

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAPermittedRollbackIsNoAlarmEvenIfAnEarlierVersionRejectedThePermission(t *testing.T) {
	t.Parallel()
	p := newRepositoryFixture(t, attest.IndexReport)
	first, good := uncoveredPackage("1")
	second, bad := uncoveredPackage("2")
	x := p.publishIndex(t, nil, first, nil)
	x = p.publishIndex(t, x, second, func(d *attest.IndexDecision) { d.Barred = []attest.Key{attest.KeyOf(good)} })
	r := p.Rollback(evidencetest.IndexName, x.Decision.Decided)
	relations := fmt.Appendf(nil, "deb: %v\npackage: other\nversion: 1\narchitecture: amd64\n", good)
	r.Entries = []attest.RollbackEntry{{SHA256: good, Name: "other", Version: "1", Architecture: "amd64", Relations: attest.SHA256(relations)}}
	r.Replaces = []attest.Digest{bad}
	p.Record(t, attest.RecordApproval, evidencetest.Permit(t, p.Admins, r))
	p.Publish(t)
	p.wantQuiet(t)

	p.stop(t)
	rejectStoredApprovals(t, p.monitorFixture)
	p.start(t)
	p.wantQuiet(t)
	p.publishIndex(t, x, first, func(d *attest.IndexDecision) { d.Barred = []attest.Key{attest.KeyOf(bad)} })
	p.now = r.Until + 1 // The time of the decision counts.
	p.wantQuiet(t)
}

// rejectStoredApprovals rewrites the state as a monitor leaves it that knows no rollbacks.
func rejectStoredApprovals(t *testing.T, s *monitorFixture) {
	t.Helper()
	before := testkit.Must(os.ReadFile(fileOf(t, s, "facts")))
	var after []byte
	for line := range bytes.Lines(before) {
		fact := testkit.Must(translog.ParseFact(bytes.TrimSpace(line)))
		if fact.Kind == translog.KindApproval {
			fact.Problem = "malformed"
			fact.Record = &translog.RecordFact{Bodies: fact.Record.Bodies}
		}
		after = fmt.Appendf(after, "%s\n", testkit.Must(fact.Encode()))
	}
	const size = `"facts":%d`
	state := strings.Replace(stateOf(t, s), fmt.Sprintf(size, len(before)), fmt.Sprintf(size, len(after)), 1)
	testkit.Check(t, os.WriteFile(fileOf(t, s, "facts"), after, 0o600))
	testkit.Check(t, os.WriteFile(fileOf(t, s, "state.json"), []byte(state), 0o600))
}
