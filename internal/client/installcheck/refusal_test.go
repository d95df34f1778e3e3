package installcheck_test

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func (f *fixture) wantLastRefusal(want *installcheck.Refusal) {
	f.t.Helper()
	diff := cmp.Diff(want, testkit.Must(f.machine.LastRefusal()))
	if diff != "" {
		f.t.Errorf("the last refusal (-want +got):\n%s", diff)
	}
}

func TestTheLastRefusalIsKeptUntilTheCheckIsDisabled(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.wantRebuilt()
	f.wantLastRefusal(nil)

	f.pending.Err = errors.New("a reason\nof two lines")
	f.wantRefused("a reason")
	want := &installcheck.Refusal{
		At: evidencetest.Opened, Manager: policy.IndexApt, Reason: "1 package did not verify",
		Packages: []installcheck.RefusedPackage{{
			Name: f.pending.Name, Version: f.pending.Version, SHA256: f.pending.SHA256, Repository: name, Reason: "a reason; of two lines",
		}},
	}
	f.wantLastRefusal(want)

	f.pending.Err = nil
	want.NextPassed = evidencetest.Opened + 1
	f.machine.Now = want.NextPassed.Time
	f.wantRebuilt()
	f.wantLastRefusal(want)

	testkit.Check(t, f.machine.Disable(t.Context(), name))
	f.wantLastRefusal(nil)
}

func TestATransactionThatCouldNotBeCheckedCountsAsRefusedUnlessTheCheckOnlyWarns(t *testing.T) {
	t.Parallel()
	for warn, want := range map[bool]*installcheck.Refusal{
		false: {At: evidencetest.Opened, Manager: policy.IndexApt, Reason: "broken"},
		true:  nil,
	} {
		f := newFixture(t, nil)
		f.settings.Warn = warn
		testkit.Check(t, f.enable(f.Envelope))
		f.beginErr = errors.New("broken")
		_, err := f.machine.Check(t.Context(), policy.IndexApt, nil)
		if !errors.Is(err, f.beginErr) {
			t.Fatalf("Check = %v", err)
		}
		f.wantLastRefusal(want)
	}
}
