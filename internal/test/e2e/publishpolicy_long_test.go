//go:build long

package e2e_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// The signer learns a policy from the published log, and publishers at once.
func TestLongAnIndexWaitsUntilTheSignerCanKnowTheNewestPolicy(t *testing.T) {
	t.Parallel()
	p := newPublishing(t, newArchive(t, attest.IndexReport, houseOptions{witnesses: 3}))
	p.publish(t, nil)
	away := func(are bool) {
		for _, w := range p.witnesses {
			w.away.Store(are)
		}
	}
	away(true)
	e := p.successor(t, func(next *policy.Policy) { next.Suites[0].Indexes[0].PublishedAs = "trixie" })
	p.submitPolicy(t, e)
	p.Use(t, e)
	p.client.Policy = p.Version
	p.onWait = func(reason string) {
		if strings.Contains(reason, "policy 2 is not in the published log") {
			away(false)
		}
	}
	p.publish(t, nil)
}
