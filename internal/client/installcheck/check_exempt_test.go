package installcheck_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newNamedFixture returns a fixture whose package has no evidence. Its name and linux are exempt.
func newNamedFixture(t *testing.T, allowed bool) *fixture {
	t.Helper()
	f := newFixture(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].ExemptNames = allowed })
	delete(f.served, evidencelayout.EvidencePath(suite, f.pending.SHA256))
	f.serveApproval(f.ExemptNames(t, evidencetest.Issued, evidencetest.Opened+10, f.entry.Name, "linux"))
	return f
}

// serveApproval has the machine learn one more approval.
func (f *fixture) serveApproval(e *attest.Envelope) {
	f.t.Helper()
	f.serveNotices(evidencelayout.Notices{Approvals: []*attest.Envelope{e}})
	testkit.Check(f.t, f.enable(f.Envelope))
}

func TestAPackageIsExemptByItsOwnNameUntilTheNewestApprovalEnds(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, true)
	v := f.verdict()
	testkit.Check(t, v.Err)
	if v.Exempt == nil || !v.Exempt.ByName {
		t.Fatalf("verdict %+v, want an exemption by name", v)
	}
	f.serveApproval(f.ExemptNames(t, evidencetest.Issued+1, evidencetest.Opened, f.entry.Name))
	f.wantRefused("the exemption of its name ended")
	f.relabel(func(e *repoindex.Entry) { e.Name = "linux" })
	f.wantRefused("to the package hello-0000")
}

func TestAMachineIgnoresAnExemptionByNameThatThePolicyDoesNotAllow(t *testing.T) {
	t.Parallel()
	if v := newNamedFixture(t, false).verdict(); !v.Refused() {
		t.Errorf("verdict %+v, want a refusal", v)
	}
}

func TestAUserCanRefuseExemptionsByNameOrAll(t *testing.T) {
	t.Parallel()
	f := newNamedFixture(t, true)
	f.settings.RefuseExempt = installcheck.RefuseNames
	testkit.Check(t, f.enable(f.Envelope))
	f.wantRefused("--refuse-exempt names")
	f.serveApproval(evidencetest.Exempt(t, f.Admins, evidencetest.Issued, evidencetest.Opened+10, f.pending.SHA256))
	testkit.Check(t, f.verdict().Err)
	f.settings.RefuseExempt = installcheck.RefuseAll
	testkit.Check(t, f.enable(f.Envelope))
	f.wantRefused("--refuse-exempt all")
}
