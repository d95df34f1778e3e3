package main

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/settings"
)

func TestTheBusIsRestartedOnlyForOtherParties(t *testing.T) {
	t.Parallel()
	nkey := func() string {
		_, public, err := bus.GenerateNKey()
		if err != nil {
			t.Fatal(err)
		}
		return public
	}
	first := evidencetest.New(t, evidencetest.Options{}).Policy
	first.Coordinators[0].NATS, first.Signers[0].NATS, first.Publishers[0].NATS, first.Rebuilders = nkey(), nkey(), nkey(), nil
	s := settings.Coordinator{State: t.TempDir()}
	s.NATS.Listen = postgrestest.Address(t)
	b, log := &localServices{}, slog.New(slog.DiscardHandler)
	if err := b.openBus(t.Context(), s, &policy.Version{Policy: first}, log); err != nil {
		t.Fatal(err)
	}
	defer b.close(log)
	same, other := first, first
	same.Serial, other.Serial = 2, 3
	other.Publishers = slices.Clone(first.Publishers)
	other.Publishers[0].NATS = nkey()
	for _, c := range []struct {
		next      policy.Policy
		restarted bool
	}{{same, false}, {other, true}, {other, false}} {
		before := b.nats
		err := b.reconfigureBus(t.Context(), &policy.Version{Policy: c.next})
		if err != nil || (b.nats != before) != c.restarted {
			t.Errorf("policy %d: %v, restarted: %v", c.next.Serial, err, b.nats != before)
		}
	}
}
