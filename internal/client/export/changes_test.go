package export_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// steps are the steps that an export asks the admins to take.
type steps struct{ tellUsers, commitKeyring, addRPM bool }

func TestAnExportRepeatsOnlyTheStepsThatAChangeHasOutdated(t *testing.T) {
	t.Parallel()
	first := apttest.New(t, "first").Policy
	second := first
	second.Name = "second"
	a := newAdmins(t, evidencetest.Options{Index: policy.IndexApt, Change: func(p *policy.Policy) {
		p.Archives = []policy.Archive{first, second}
		p.Suites[0].Archives = []string{"first", "second"}
	}})
	a.releaseTagsOf("widget")
	a.export(a.world.Certificate.Armor(), evidencetest.Certify(t, evidencetest.IndexName).Armor())
	wantSteps := func(after string, want steps, o export.Options, certificates ...[]byte) {
		t.Helper()
		o.Coordinator = a.fetchPolicies
		web := testkit.Must(a.tryExport(o, certificates...)).Web
		if got := (steps{web.HasNewLines, web.Commit[0].HasChanged, web.Commit[0].HasNewRPM}); got != want {
			t.Errorf("after %s: got %+v, want %+v", after, got, want)
		}
	}

	wantSteps("the first address", steps{tellUsers: true, commitKeyring: true}, export.Options{URLs: []string{repositoryURL}})
	wantSteps("no change", steps{}, export.Options{})

	a.addIndexToPolicy("rpm", policy.IndexRPM, attest.IndexAll)
	wantSteps("an index for rpm", steps{tellUsers: true, commitKeyring: true, addRPM: true}, export.Options{URLs: []string{repositoryURL}})

	a.changeSuite(func(s *policy.Suite) { s.Threshold = 3 })
	wantSteps("a change of the quorum", steps{}, export.Options{})

	next := evidencetest.Certify(t, "Next")
	a.changeSuite(func(s *policy.Suite) { addIndexKey(s, evidencetest.IndexName, next.Fingerprint()) })
	wantSteps("a new key", steps{commitKeyring: true}, export.Options{}, next.Armor())

	a.changeSuite(func(s *policy.Suite) { s.Archives = []string{"second"} })
	wantSteps("a change of the archives", steps{commitKeyring: true}, export.Options{})

	wantSteps("a move", steps{tellUsers: true, commitKeyring: true}, export.Options{URLs: []string{"https://example.org/packages"}})
}
