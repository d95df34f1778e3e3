//go:build e2e

package repositories_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// The signer learns a policy from the published log, and publishers at once.
func TestE2EAnIndexWaitsUntilTheSignerCanKnowTheNewestPolicy(t *testing.T) {
	t.Parallel()
	p := newPublisherFixture(t, harness.StartRepository(t, attest.IndexReport, harness.Options{Witnesses: 3}))
	p.publish(t, nil)
	away := func(are bool) {
		for _, w := range p.WitnessServers {
			w.Away.Store(are)
		}
	}
	away(true)
	e := p.Successor(t, func(next *policy.Policy) { next.Suites[0].Indexes[0].PublishedAs = "trixie" })
	p.SubmitPolicy(t, e)
	p.Use(t, e)
	p.client.Policy = p.Version
	p.onWait = func(reason string) {
		if strings.Contains(reason, "policy 2 is not in the published log") {
			away(false)
		}
	}
	p.publish(t, nil)
}
