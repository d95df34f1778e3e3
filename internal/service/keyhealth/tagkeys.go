package keyhealth

import (
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/health"
)

// asTagKey reports the copies of a certificate among the tag keys of a policy that lack its
// revocation or its extension.
func (h Held) asTagKey(p *policy.Policy, now time.Time) []health.Finding {
	var findings []health.Finding
	for _, k := range signingkey.TagKeys(p, h.Fingerprint()) {
		name := h.Fingerprint() + " in " + k.Suite
		file := fileName(h.File, h.Fingerprint())
		what := fmt.Sprintf("the copy of certificate %s among the tag keys of suite %s", file, k.Suite)
		advice := "an admin replaces it with the signer's file: `" + k.RenewCommand(file) + "`"
		_, revoked := k.Revocation()
		copyEnds, copyExpires := k.Certificate().Expires()
		switch ends, expires := h.Expires(); {
		case h.Revoked && !revoked:
			findings = append(findings, health.Finding{
				Level: health.Problem, Topic: health.Certificate, Name: name, Advice: advice, Detail: h.File,
				Text: what + " lacks its revocation, so agents still accept its tags",
			})
		case !h.Revoked && copyExpires && (!expires || copyEnds.Before(ends)):
			findings = append(findings, health.Expiry{
				Topic: health.Certificate, Name: name, What: what, Ends: attest.At(copyEnds), Notice: health.Notice, After: health.Problem, Advice: advice,
			}.At(now))
		}
	}
	return findings
}
