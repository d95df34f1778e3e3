package coordinator_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/service/health"
)

func (s *fakeInstallation) Suspects(context.Context, []string, time.Duration, int) ([]coordinator.Suspect, int, error) {
	return s.suspects, len(s.suspects), nil
}

func TestTheDashboardIsToldOfASuspectAndPublishersAreNot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, e := newFakeInstallation(t)
		releases := []attest.Digest{{2}, {1}}
		s.suspects = []coordinator.Suspect{{Release: releases[0]}, {Release: releases[1]}}

		findings := e.Findings(t.Context())

		i := slices.IndexFunc(findings, func(f health.Finding) bool { return slices.Equal(f.SuspectReleases(), releases) })
		if i < 0 {
			t.Fatalf("no finding names both releases in %+v", findings)
		}
		if !findings[i].ForDashboard() {
			t.Error("the dashboard does not get the finding")
		}
		if findings[i].ForEverybody() {
			t.Error("commands print the finding")
		}
	})
}
