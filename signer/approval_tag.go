package signer

import (
	"cmp"
	"maps"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/ledger"
)

// checkTag refuses a tag whose name stands for another text. The log frees the name of a tag that
// was never signed, but a coordinator can keep a signature out of the log. So a promise holds the
// name too.
func (s *Signer) checkTag(v ledger.View, a attest.SigningApproval, at attest.Time) error {
	if err := cmp.Or(v.CheckTag(a, at), s.lost.CheckTag(v.Follower, a), v.CheckLostTag(a)); err != nil {
		return err
	}
	for _, d := range v.DecisionsOnTag(a) {
		_, promised := s.promises.Given(d.Decision.Certificate, d.Approval.SHA512)
		_, withdrawn := v.WithdrawnApproval(d.Approval)
		if promised && !withdrawn && d.Approval.SHA512 != a.SHA512 {
			return refusal(bus.KindDenied, "%s may have been signed with another text, on the decision at log entry %d; "+
				"choose another name, or have an admin withdraw file %s", a.Subject(), d.Index, d.Approval.SHA256)
		}
	}
	return nil
}

// pendingTags is [pending] for the names of tags. The log takes a decision about a second text
// for a fault of the signer.
type pendingTags struct {
	mu    sync.Mutex
	names map[tagName]pendingTag
}

type tagName struct{ suite, source, name string }

type pendingTag struct {
	text, decision attest.Digest
	until          attest.Time
}

// claim takes the name of a tag for a decision, until the log has it. A file takes no name.
func (p *pendingTags) claim(v ledger.View, a attest.SigningApproval, decision attest.Digest, at attest.Time) error {
	if a.Kind != attest.ApprovedTag {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.names, func(_ tagName, t pendingTag) bool {
		_, logged := v.ApprovedDecision(t.decision)
		return logged || t.until <= at
	})
	name := tagName{a.Suite, policy.NormalName(a.Source), a.Name}
	if t, taken := p.names[name]; taken && t.text != a.SHA256 {
		return refusal(bus.KindNotReady, "%s was decided a moment ago with another text; "+
			"once that is in the log, or in %v at the latest, this can be judged", a.Subject(), pendingTime)
	}
	p.names[name] = pendingTag{a.SHA256, decision, at.Add(pendingTime)}
	return nil
}
