package installcheck_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestEnableChangesNothingIfEveryPackageWouldBeRefused(t *testing.T) {
	t.Parallel()
	for reason, spoil := range map[string]func(*fixture){
		"no suite bookworm with an index for apt, only stable": func(f *fixture) { f.settings.Suite = "bookworm" },
		"the suite: ":               func(f *fixture) { f.settings.Suite = "../stable" },
		"suite stable has only 3":   func(f *fixture) { f.settings.Operators = 4 },
		"witnesses are required":    func(f *fixture) { f.settings.Witnessed = true },
		"the trust file is missing": func(f *fixture) { clear(f.served) },
		"does not follow":           func(f *fixture) { f.serveTrust(f.foreign(2)) },
	} {
		f := newFixture(t, nil)
		spoil(f)
		if err := f.enable(f.Envelope); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("error %v, want %q", err, reason)
		}
		if osfile.Exists(f.hook) || len(testkit.Must(f.machine.Status(t.Context()))) > 0 {
			t.Errorf("%s: the repository is enabled", reason)
		}
	}
}

func TestEnableFindsTheOnlySuiteThatFits(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.settings.Suite = ""
	testkit.Check(t, f.enable(f.Envelope))
	if got := f.status().Suite; got != suite {
		t.Errorf("the suite is %q", got)
	}
}

func TestEnableAsksForTheSuiteIfSeveralFit(t *testing.T) {
	t.Parallel()
	f := newSecondSuite(t)
	f.settings.Suite = ""
	wantText(t, fmt.Sprint(failure.InlineAdvice(f.enable(f.Envelope))), "--suite with stable or next")
}

func TestRefreshAddsTheHooksThatEarlierVersionsLacked(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope), os.Remove(f.hook+"-optional"))
	if problems := f.status().Problems; problems != nil {
		t.Errorf("without an optional hook, the status has %q", problems)
	}
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	if !osfile.Exists(f.hook + "-optional") {
		t.Error("the hook is still missing")
	}
}

func TestTheHookGoesWithTheLastRepository(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	if _, err := f.machine.Enable(t.Context(), "second", f.settings, trustIn(f.Envelope)); err == nil {
		t.Error("one repository was enabled under two names")
	}
	f.settings.Location = "https://other.example.org/"
	testkit.Must(f.machine.Enable(t.Context(), "second", f.settings, trustIn(f.Envelope)))
	if err := f.machine.Disable(t.Context(), ".."); failure.StatusOf(err) != failure.Usage {
		t.Errorf("disabling an unknown name: %v", err)
	}
	for _, last := range []string{name, "second"} {
		testkit.Check(t, f.machine.Disable(t.Context(), last))
		if got := osfile.Exists(f.hook); got != (last == name) {
			t.Errorf("after disabling %s, the hook exists: %v", last, got)
		}
	}
}

func TestDamagedStateRefusesUntilTheRepositoryIsEnabledAgain(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for _, file := range []string{"settings.json", "trust.json", "seen.json", "keys.json"} {
		testkit.Check(t, f.enable(f.Envelope), os.WriteFile(filepath.Join(f.machine.State, name, file), []byte(`{"later":1}`), 0o644))
		if verdicts, err := f.machine.Check(t.Context(), policy.IndexApt, nil); err == nil && !verdicts[0].Refused() {
			t.Errorf("with a damaged %s, the package passes", file)
		}
		testkit.Check(t, f.machine.Disable(t.Context(), name))
	}
	testkit.Check(t, f.enable(f.Envelope))
	f.wantRebuilt()
	testkit.Check(t, os.RemoveAll(f.machine.State))
	if _, err := f.machine.Check(t.Context(), policy.IndexApt, nil); err == nil {
		t.Error("a hook without state lets packages pass")
	}
}

func TestStatusShowsAMissingHookAndAnExpiredPolicy(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexAll })
	testkit.Check(t, f.enable(f.Envelope))
	if s := f.status(); s.Problems != nil || s.Warnings != nil {
		t.Errorf("at first: %+v", s)
	}
	testkit.Check(t, os.Remove(f.hook))
	f.machine.Now = evidencetest.Expires.Time
	if s := f.status(); !strings.Contains(fmt.Sprint(s.Problems), f.hook) || !strings.Contains(fmt.Sprint(s.Warnings), "expired") {
		t.Errorf("later: %+v", s)
	}
}
