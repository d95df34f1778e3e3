package main

import (
	"context"
	"strings"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
)

// Search implements bus.Coordinator. It returns the scenario's release for a prefix of its
// id. Like a dishonest coordinator, it also returns that release for any text that contains
// "=" or ":".
func (c *fakeCoordinator) Search(_ context.Context, text string) (bus.Found, *bus.Error) {
	s, _ := c.currentScenario()
	if s.release == nil {
		return bus.Found{}, nil
	}
	m := bus.Match{
		By: bus.MatchedSource, Release: s.release.ID, Request: s.release.Request.Digest(), State: s.state,
		Suite: evidencetest.Suite, Source: evidencetest.Source, Version: evidencetest.Version, Architecture: evidencetest.Architecture,
	}
	if strings.HasPrefix(m.Release.String(), text) {
		m.By, m.Digest = bus.MatchedRelease, m.Release
	} else if !strings.ContainsAny(text, "=:") {
		return bus.Found{}, nil
	}
	return bus.Found{Matches: []bus.Match{m}}, nil
}
