package keyhealth

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/health"
)

const (
	// RotationPage is the part of the manual that says how to rotate a key that dnf uses.
	RotationPage = "docs/guides/rpm.md#rotate-a-key"

	// rotationNotice is how long before its expiry the rotation of a key must begin. The
	// warning to remove the old key begins [health.Notice] before it expires, so customers
	// have nine months to get the new key.
	rotationNotice = 365 * 24 * time.Hour
)

// DNFKey is a certificate of a policy that the customers of an rpm repository trust.
// Extending its expiry does not help them, because dnf and rpm keep the first version of a
// certificate that they import. It must be rotated instead: replaced by a new key.
type DNFKey struct {
	policy.Certificate

	Suite string
}

// DNFKeys returns the certificates in p that sign an index for rpm, or the packages that such an index may list.
func DNFKeys(p *policy.Policy) []DNFKey {
	var keys []DNFKey
	for _, s := range p.Suites {
		for _, c := range s.Certificates {
			if isUsedByDNF(p, &s, c) {
				keys = append(keys, DNFKey{c, s.Name})
			}
		}
	}
	return keys
}

// FindDNFKey returns the first of the [DNFKeys] of p that has the fingerprint.
func FindDNFKey(p *policy.Policy, fingerprint string) (key DNFKey, found bool) {
	for _, key := range DNFKeys(p) {
		if key.Fingerprint == fingerprint {
			return key, true
		}
	}
	return DNFKey{}, false
}

func isUsedByDNF(p *policy.Policy, s *policy.Suite, c policy.Certificate) bool {
	if c.Use == policy.UseIndex {
		x, err := s.Index(c.Index)
		return err == nil && x.Format == policy.IndexRPM
	}
	return c.Use == policy.UseArtifacts && isListedForRPM(p, s.Name)
}

// isListedForRPM reports whether an index for rpm may list the packages of suite.
func isListedForRPM(p *policy.Policy, suite string) bool {
	for _, s := range p.Suites {
		for _, x := range s.Indexes {
			mayList := s.Name == suite || slices.Contains(x.Also, suite)
			if x.Format == policy.IndexRPM && mayList {
				return true
			}
		}
	}
	return false
}

// adviseRotation returns e, the expiry of the signer's certificate h, with the next step of
// a rotation as its advice. If the rotation has yet to begin, it also makes the warning
// begin earlier. key is h's entry in p, and heldByFingerprint has all the signer's
// certificates.
func (h Held) adviseRotation(e health.Expiry, p *policy.Policy, key DNFKey, heldByFingerprint map[string]Held, now time.Time) health.Expiry {
	const (
		reason  = "dnf never learns that a key was extended, so replace the key with a key that does not expire: "
		deliver = "then run `reprosign trust export --dir trust`, release a tag with its keyring/, and upload the page"
	)
	old := h.Fingerprint()
	switch {
	// The rotation has begun, and only the removal of the old key is left.
	case h.hasSuccessor(p, key, heldByFingerprint):
		e.Advice = fmt.Sprintf("the policy has the next key; when your customers have upgraded the keyring package, and before that date, "+
			"run `reprosign policy edit --remove-certificate %s --key KEY`; %s (%s)", old, deliver, RotationPage)
	// The old key is still valid, so a new key can be added beside it.
	case now.Before(e.Ends.Time()):
		e.Notice = rotationNotice
		e.Advice = fmt.Sprintf("%srun `%s`, and pass the FILE that it names to `reprosign policy edit --add-certificate FILE --beside %s --key KEY`; %s (%s)",
			reason, h.addKeyCommand(key, now), old, deliver, RotationPage)
	// The old key has expired, so it must be replaced in one step.
	default:
		e.Advice = fmt.Sprintf("%srun `%s`, and pass the FILE that it names to `%s`; %s; customers must then repeat the page's lines (%s)",
			reason, h.addKeyCommand(key, now), signingkey.ReplaceCommand("FILE", old), deliver, RotationPage)
	}
	return e
}

// hasSuccessor reports whether p gives key's purpose to another certificate that the signer
// holds, that is not revoked, and that outlasts h.
func (h Held) hasSuccessor(p *policy.Policy, key DNFKey, heldByFingerprint map[string]Held) bool {
	ends, _ := h.Expires()
	for _, other := range DNFKeys(p) {
		hasSamePurpose := other.Suite == key.Suite && other.Use == key.Use && other.Index == key.Index
		next, isHeld := heldByFingerprint[other.Fingerprint]
		if !hasSamePurpose || !isHeld || next.Revoked {
			continue
		}
		nextEnds, nextExpires := next.Expires()
		if !nextExpires || nextEnds.After(ends) {
			return true
		}
	}
	return false
}

// addKeyCommand returns the command that creates the successor of h. The new key's id has key's purpose and the month.
func (h Held) addKeyCommand(key DNFKey, now time.Time) string {
	purpose := strings.TrimSuffix(key.Suite+"."+key.Index, ".")
	id := purpose + now.UTC().Format("-2006-01")
	return fmt.Sprintf("reprosign signer add-key %s --key-type rsa4096 --user-id %s", id, words.Shell(h.UserIDs()[0]))
}
