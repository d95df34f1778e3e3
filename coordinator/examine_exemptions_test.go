package coordinator_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

func (s *fakeInstallation) Exemptions(context.Context) ([]coordinator.Exemption, error) {
	return slices.Clone(s.files), nil
}

func (s *fakeInstallation) RecentNameExemptions(context.Context, time.Duration) ([]coordinator.NameExemption, error) {
	return slices.Clone(s.names), nil
}

func TestDoctorIsToldTwoWeeksBeforeAnExemptionEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, withExemptNames(t))
		soon := attest.At(time.Now()).Add(13 * 24 * time.Hour)
		later := soon.Add(48 * time.Hour)
		s.files = []coordinator.Exemption{{Until: soon}, {Until: later}}
		s.names = []coordinator.NameExemption{
			{Suite: evidencetest.Suite, Packages: []string{"linux", "gcc"}, Until: soon},
			{Suite: evidencetest.Suite, Packages: []string{"ghc"}, Until: later},
		}

		told := e.Answering(nil).(bus.HealthAPI).Health(t.Context(), bus.HealthRequest{}).Findings

		told = slices.DeleteFunc(told, func(f health.Finding) bool { return f.Topic != health.Exemption })
		if len(told) != 2 {
			t.Fatalf("got the findings %+v, want one about files and one about names", told)
		}
		for i, want := range []string{"of 1 file ends within two weeks", "of 2 package names ends within two weeks"} {
			if !strings.Contains(told[i].Text, want) {
				t.Errorf("got %q, want %q in it", told[i].Text, want)
			}
		}
	})
}

func TestAnEndingExemptionIsAWarningOnlyIfItCanBlockSomething(t *testing.T) {
	t.Parallel()
	for keepExempted, ofFiles := range map[bool]health.Level{true: health.Note, false: health.Warning} {
		synctest.Test(t, func(t *testing.T) {
			s, e := newFakeInstallation(t, withExemptNames(t), func(p *policy.Policy) { p.Suites[0].Indexes[0].KeepExempted = keepExempted })
			soon := attest.At(time.Now()).Add(24 * time.Hour)
			s.files = []coordinator.Exemption{{Until: soon}}
			s.names = []coordinator.NameExemption{{Suite: evidencetest.Suite, Packages: []string{"linux"}, Until: soon}}

			levels := map[string]health.Level{}
			for _, f := range e.Answering(nil).(bus.HealthAPI).Health(t.Context(), bus.HealthRequest{}).Findings {
				levels[f.Name] = f.Level
			}

			if levels["file"] != ofFiles {
				t.Errorf("keep_exempted is %t: got %q for files, want %q", keepExempted, levels["file"], ofFiles)
			}
			if levels["package name"] != health.Warning {
				t.Errorf("keep_exempted is %t: got %q for names, want a warning", keepExempted, levels["package name"])
			}
		})
	}
}

// withExemptNames gives the suite an index that has exempt_names and keep_exempted.
func withExemptNames(t *testing.T) func(*policy.Policy) {
	t.Helper()
	certificate := policy.Certificate{Fingerprint: evidencetest.Certify(t, "archive").Fingerprint(), Use: policy.UseIndex, Index: "main"}
	return func(p *policy.Policy) {
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, certificate)
		p.Suites[0].Indexes = []policy.Index{{
			Name: "main", Format: policy.IndexApt, Rule: attest.IndexAll, Publishers: []string{"publisher"}, ExemptNames: true, KeepExempted: true,
		}}
	}
}

// toldOfExemptName returns what doctor is told when one name is exempt until some time from now.
func toldOfExemptName(t *testing.T, left time.Duration, changes ...func(*policy.Policy)) (told string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t, changes...)
		s.names = []coordinator.NameExemption{{Suite: evidencetest.Suite, Packages: []string{"linux"}, Until: attest.At(time.Now()).Add(left)}}
		told = fmt.Sprint(e.Answering(nil).(bus.HealthAPI).Health(t.Context(), bus.HealthRequest{}).Findings)
	})
	return told
}

func TestDoctorIsWarnedAfterAnExemptionByNameHasEnded(t *testing.T) {
	t.Parallel()
	told := toldOfExemptName(t, -time.Hour, withExemptNames(t))
	if !strings.Contains(told, "of 1 package name has ended") {
		t.Errorf("doctor is told %s", told)
	}
}

func TestDoctorPromisesNothingForNamesThatNoIndexObeys(t *testing.T) {
	t.Parallel()
	told := toldOfExemptName(t, time.Hour)
	if strings.Contains(told, "ends within two weeks") {
		t.Errorf("doctor is warned of the end: %s", told)
	}
	if !strings.Contains(told, "--exempt-names on") {
		t.Errorf("doctor is not told of the switch: %s", told)
	}
}
