package signer_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestLinksAreSignedOnlyWithTheKeyOfThePolicy(t *testing.T) {
	key, other := evidencetest.Ed25519Key(t, "link", "quorum"), evidencetest.Ed25519Key(t, "link", "other")
	for name, c := range map[string]struct {
		named, held   attest.SigningKey
		removed, want bool
	}{
		"named and held": {named: key, held: key, want: true},
		"not named":      {held: key},
		"not held":       {named: key},
		"another held":   {named: key, held: other},
		"removed since":  {named: key, held: key, removed: true},
	} {
		b := newBench(t, evidencetest.Options{Change: func(p *policy.Policy) { p.LinkKey = c.named.VerifierKey }})
		b.linkKey = c.held
		b.restart(t)
		request := b.signRequest(t)
		if c.removed {
			next := b.Policy
			next.Serial, next.Previous, next.LinkKey = next.Serial+1, b.Version.Digest, attest.VerifierKey{}
			b.Log.Record(t, attest.RecordPolicy, b.Coordinator, b.Seal(t, next))
			b.publish(t)
		}
		reply := b.signer.Sign(t.Context(), request)
		if reply.Error != nil || (len(reply.Links) > 0) != c.want {
			t.Errorf("%s: %d links, %v", name, len(reply.Links), reply.Error)
		}
		request.Votes = nil
		if reply := b.signer.Sign(t.Context(), request); len(reply.Links) > 0 {
			t.Errorf("%s: links without votes", name)
		}
	}
}
