package coordinator_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

func (s *fakeInstallation) LateDissent(context.Context, time.Duration, int) ([]coordinator.LateDissent, int, error) {
	return s.dissent, len(s.dissent), nil
}

func TestDoctorIsWarnedOfLateDissent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t)
		s.dissent = []coordinator.LateDissent{{Source: "hello", Version: "1.0", Rebuilders: []string{"rebuilder-3"}}}

		told := e.Answering(nil).(bus.HealthAPI).Health(t.Context(), bus.HealthRequest{}).Findings

		i := slices.IndexFunc(told, func(f health.Finding) bool { return f.Name == "late-dissent" })
		if i < 0 {
			t.Fatalf("no finding about late dissent in %+v", told)
		}
		if told[i].Level != health.Warning {
			t.Errorf("got level %s, want a warning", told[i].Level)
		}
		if want := "rebuilder-3 built other files for hello 1.0"; !strings.Contains(told[i].Text, want) {
			t.Errorf("got %q, want %q in it", told[i].Text, want)
		}
	})
}
