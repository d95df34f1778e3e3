//go:build e2e

package faults_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2ETheInstallationGoesOnWhereItStoppedAfterEachPartyRestarts(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	releases, builds := h.SubmitSeveral(t, 3)
	h.StopCoordinator()
	for i, release := range releases {
		h.VoteAll(t, release, builds[i]) // the bus keeps them
	}
	h.StopSigner()
	h.StartCoordinator(t)
	for _, release := range releases {
		h.Await(t, release, "waiting for the signer", func(s *harness.Status) bool {
			return strings.Contains(s.Reason, "the signer has not decided")
		})
	}
	h.Device.Fail(harness.ErrDeviceUnavailable)
	h.StartSigner(t)
	for _, release := range releases {
		h.AwaitState(t, release, bus.StateLogged)
	}
	h.StopCoordinator()
	h.Device.Recover()
	h.StartCoordinator(t)
	h.WantAllSigned(t, releases, builds)
}

func TestE2ETheReasonTellsThatTheDeviceIsAway(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	h.Device.Fail(harness.ErrDeviceUnavailable)
	releases, builds := h.SubmitSeveral(t, 1)
	h.VoteAll(t, releases[0], builds[0])
	h.Await(t, releases[0], "logged, with the reason", func(s *harness.Status) bool {
		return s.State == bus.StateLogged && strings.HasSuffix(s.Reason, "not signed yet: the signing device is unavailable")
	})
	h.Device.Recover()
	h.WantAllSigned(t, releases, builds)
}

func TestE2ENothingIsLostWhenTheBusRestarts(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{})
	releases, builds := h.SubmitSeveral(t, 2)
	for i, release := range releases {
		h.Publish(t, "rebuilder-1", h.Statement(t, release, h.Rebuilders[0], builds[i]))
	}
	signed := make(chan attest.Digest, 8)
	testkit.Background(t, func(ctx context.Context) error {
		return h.PublisherConn.Events(ctx, func(e bus.Event) {
			if e.State == bus.StateSigned {
				signed <- e.Release
			}
		})
	})
	h.RestartNATS(t, &h.Policy)
	h.AwaitState(t, releases[0], bus.StateBuilding) // the publisher misses events until it is connected again
	for i, release := range releases {
		for _, key := range h.Rebuilders[1:] {
			h.Publish(t, key.Name(), h.Statement(t, release, key, builds[i]))
		}
	}
	h.WantAllSigned(t, releases, builds)
	for range releases {
		select {
		case <-signed:
		case <-time.After(testkit.Patience):
			t.Fatal("no event tells that a release is signed")
		}
	}
}

func TestE2ENothingIsLostWhenTheDatabaseCrashes(t *testing.T) {
	t.Parallel()
	postgres := postgrestest.Postgres(t)
	testkit.Check(t, postgres.EnsureDatabase(t.Context(), "house"))
	dsn := postgres.DSN("house", "postgres")
	testkit.Check(t, harness.Migrate(dsn))
	h := harness.Start(t, harness.Options{DSN: dsn, Coordinators: 2})
	releases, builds := h.SubmitSeveral(t, 6)
	crash := func() {
		testkit.Check(t, postgres.Crash())
	}
	restart := func() {
		testkit.Check(t, postgres.Restart(t.Context()))
	}
	for i, release := range releases[:3] {
		h.VoteAll(t, release, builds[i])
	}
	crash() // anywhere in the cycle of the first three
	for i, release := range releases[3:] {
		h.VoteAll(t, release, builds[3+i]) // into an installation without memory
	}
	restart()
	h.WantAllSigned(t, releases, builds)
}

func TestE2ETwoCoordinatorsLoseNothingAndSignNothingTwice(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Coordinators: 2})
	releases, builds := h.SubmitSeveral(t, 12)
	for _, key := range h.Rebuilders {
		for i, release := range releases {
			h.Publish(t, key.Name(), h.Statement(t, release, key, builds[i]))
		}
	}
	h.WantAllSigned(t, releases, builds)
}
