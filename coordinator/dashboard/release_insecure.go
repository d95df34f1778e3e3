package dashboard

import (
	"context"
	"fmt"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/pure/level"
	"github.com/reprosign/reprosign/internal/status/standing"
)

// insecureMarks remembers which policies are marked as insecure. Every verdict is shown with the mark of
// its own policy, so a later policy does not make it look better.
type insecureMarks struct {
	reader Reader
	known  sync.Map // by the digest of a policy, whether it is insecure
}

// insecure reports whether a stored policy is marked as insecure. The digest is zero if the
// [Reader] does not tell the policy.
func (m *insecureMarks) insecure(ctx context.Context, policy attest.Digest) (bool, error) {
	if marked, ok := m.known.Load(policy); ok || policy.IsZero() {
		return marked == true, nil
	}
	envelopes, err := m.reader.Policies(ctx)
	if err != nil {
		return false, err
	}
	for _, e := range envelopes {
		if e.Digest() != policy {
			continue
		}
		marked, err := standing.Insecure(e)
		if err == nil {
			m.known.Store(policy, marked)
		}
		return marked, err
	}
	return false, fmt.Errorf("policy %s: %w", policy.Short(), coordinator.ErrNotFound)
}

// markOf returns what follows a verdict in plain text.
func markOf(insecure bool) string {
	if insecure {
		return " (insecure)"
	}
	return ""
}

// ifInsecure returns the description of a policy if pages show it, and otherwise nil.
func ifInsecure(p *policy.Policy, l level.Level) *level.Level {
	if !p.Insecure {
		return nil
	}
	return &l
}
