package coordinator_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

func (s *site) Exemptions(context.Context) ([]coordinator.Exemption, error) {
	return slices.Clone(s.files), nil
}

func (s *site) NameExemptions(context.Context) ([]coordinator.NameExemption, error) {
	return slices.Clone(s.names), nil
}

func TestDoctorIsWarnedTwoWeeksBeforeAnExemptionEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newSite(t)
		soon := attest.At(time.Now()).Add(13 * 24 * time.Hour)
		later := soon.Add(48 * time.Hour)
		s.files = []coordinator.Exemption{{Until: soon}, {Until: later}}
		s.names = []coordinator.NameExemption{{Packages: []string{"linux", "gcc"}, Until: soon}, {Packages: []string{"ghc"}, Until: later}}

		told := e.Answering(nil).(bus.HealthAPI).Health(t.Context(), bus.HealthRequest{}).Findings

		told = slices.DeleteFunc(told, func(f health.Finding) bool { return f.Topic != health.Exemption || f.Level != health.Warning })
		if len(told) != 2 {
			t.Fatalf("got the warnings %+v, want one about files and one about names", told)
		}
		for i, want := range []string{"of 1 file ends within two weeks", "of 2 package names ends within two weeks"} {
			if !strings.Contains(told[i].Text, want) {
				t.Errorf("got %q, want %q in it", told[i].Text, want)
			}
		}
	})
}
