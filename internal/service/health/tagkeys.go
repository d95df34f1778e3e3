package health

import (
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// asTagKey reports the copies of a certificate among the tag keys of a policy that lack its
// revocation or its extension.
func (h Held) asTagKey(p *policy.Policy, now time.Time) []Finding {
	var findings []Finding
	for _, k := range signingkey.TagKeys(p, h.Fingerprint()) {
		name, file := h.Fingerprint()+" in "+k.Suite, fileName(h.File, h.Fingerprint())
		what := fmt.Sprintf("the copy of certificate %s among the tag keys of suite %s", file, k.Suite)
		advice := "an admin replaces it with the signer's file: `" + k.RenewCommand(file) + "`"
		_, revoked := k.Revocation()
		copyEnds, copyExpires := k.Certificate().Expires()
		switch ends, expires := h.Expires(); {
		case h.Revoked && !revoked:
			findings = append(findings, Finding{
				Level: Problem, Topic: Certificate, Name: name, Advice: advice, Detail: h.File,
				Text: what + " lacks its revocation, so agents still accept its tags",
			})
		case !h.Revoked && copyExpires && (!expires || copyEnds.Before(ends)):
			findings = append(findings, ending{
				topic: Certificate, name: name, what: what, ends: attest.At(copyEnds), notice: Notice, after: Problem, advice: advice,
			}.at(now))
		}
	}
	return findings
}
