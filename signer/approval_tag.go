package signer

import (
	"maps"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/ledger"
)

// checkTag returns an error if a approves a Git tag whose name is already taken by a tag
// object with different text. It consults the log, the names that the log lost when it was
// restored from a backup, and the signer's own records.
func (s *Signer) checkTag(v ledger.View, a attest.SigningApproval, at attest.Time) error {
	if err := v.CheckTag(a, at); err != nil {
		return err
	}
	if err := s.lost.CheckTag(v.Follower, a); err != nil {
		return err
	}
	if err := v.CheckLostTag(a); err != nil {
		return err
	}
	// The log frees the name of an unsigned tag when its approval expires, but a
	// coordinator can keep a signature out of the log. So the signer also treats a name as
	// taken once it has stored a promise for the tag, unless that tag is withdrawn. A
	// promise is the record that it writes to disk before each signature.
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

// pendingTags reserves the names of tags whose decisions are not in the log yet, as
// [pending] does for files. Without it the signer could decide two different texts for one
// tag, and monitors would report the second decision as the signer's fault.
type pendingTags struct {
	mu    sync.Mutex
	names map[tagName]pendingTag
}

type tagName struct{ suite, source, name string }

// pendingTag is the reservation of one tag name: the SHA-256 of the tag's text, the digest
// of its decision, and when the reservation expires.
type pendingTag struct {
	text, decision attest.Digest
	until          attest.Time
}

// reserve reserves the name of the tag that a approves until the log has decision, for at
// most pendingTime. It returns a refusal if the name is reserved for a different text. It
// does nothing for an approved file.
func (p *pendingTags) reserve(v ledger.View, a attest.SigningApproval, decision attest.Digest, at attest.Time) error {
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
	t, taken := p.names[name]
	if taken && t.text != a.SHA256 {
		return refusal(bus.KindNotReady, "%s was decided a moment ago with another text; "+
			"once that is in the log, or in %v at the latest, this can be judged", a.Subject(), pendingTime)
	}
	p.names[name] = pendingTag{a.SHA256, decision, at.Add(pendingTime)}
	return nil
}
