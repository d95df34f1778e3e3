package blocked

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// checkNotReserved refuses a file name that the newest policy reserves for other keys, if r
// was opened under an older policy. A tag rule names the keys that must sign a source's Git
// tags, and also reserves the file names that resemble the source's name.
func checkNotReserved(newest *policy.Version, r translog.Release, file string) error {
	// A derived value, such as an rpm header, is not a file and has no name of its own.
	if newest.Digest == r.Policy.Digest || attest.IsDerived(file) {
		return nil
	}
	suite, err := newest.Suite(r.Suite)
	if err != nil {
		return fmt.Errorf("policy %d: %w", newest.Serial, err)
	}
	if err := suite.CheckFileName(r.Source, file); err != nil {
		return fmt.Errorf("policy %d: %w", newest.Serial, err)
	}
	return nil
}

// CheckTag returns an error if the release id is not in the log, if the policy in force
// lacks its suite or has tightened the tag rule of its source, or if [checkApprovedTag]
// refuses its Git tag.
//
// revoked reports whether the certificate with a fingerprint is revoked, and may be nil.
// The caller passes it because a signer can know of a revocation that the log still lacks.
func CheckTag(log *translog.Follower, id attest.Digest, revoked func(certificate string) bool) error {
	r, known := log.Release(id)
	if !known {
		return fmt.Errorf("release %s is not in the log", id.Short())
	}
	newest := log.InForce()
	oldSuite, err := r.Policy.Suite(r.Suite)
	if err != nil {
		return err
	}
	newSuite, err := newest.Suite(r.Suite)
	if err != nil {
		return fmt.Errorf("policy %d: %w", newest.Serial, err)
	}
	if err := checkSameRule(r.Source, oldSuite, newSuite); err != nil {
		return fmt.Errorf("policy %d: %w", newest.Serial, err)
	}
	return checkApprovedTag(log, r, oldSuite.TagKeys(r.Source), revoked)
}

// checkSameRule refuses a source if the rebuilders checked its tag under the rule in
// oldSuite, and the admins have tightened that rule in newSuite. The votes do not say which
// key signed the tag, so every earlier key must still be trusted.
func checkSameRule(source string, oldSuite, newSuite *policy.Suite) error {
	before := oldSuite.TagKeys(source)
	after := newSuite.TagKeys(source)
	if len(before) == 0 && (len(after) > 0 || newSuite.SignedTagsOnly) {
		return fmt.Errorf("source %s now requires a signed tag, which nobody has checked; submit a tag that a key of the policy has signed", source)
	}
	if slices.EqualFunc(before, after, policy.TagKey.Equal) {
		return nil
	}
	for _, key := range before {
		if !isStillTrusted(key, after) {
			return fmt.Errorf("tag key %s of source %s was removed or revoked, so the rebuilders must check the tag again", key.Fingerprint(), source)
		}
	}
	return nil
}

// isStillTrusted reports whether keys accept every signature that the key earlier accepted.
// If keys has several versions of that certificate, each must do so, because rebuilders
// obey a revocation in any one version.
func isStillTrusted(earlier policy.TagKey, keys []policy.TagKey) bool {
	fingerprint := earlier.Fingerprint()
	found := false
	for _, key := range keys {
		switch {
		case key.Equal(earlier):
			found = true
		case key.Fingerprint() != fingerprint:
			// This is somebody else's key.
		case isRenewal(key, earlier):
			found = true
		default:
			return false
		}
	}
	return found
}

// isRenewal reports whether a certificate accepts every signature that its earlier version accepted.
func isRenewal(key, earlier policy.TagKey) bool {
	now, err := openpgp.ParsePersonalKey(key.OpenPGP)
	if err != nil {
		return false
	}
	then, err := openpgp.ParsePersonalKey(earlier.OpenPGP)
	if err != nil {
		return false
	}
	return now.Includes(then)
}

// checkApprovedTag refuses r if an approval of its Git tag is stopped, unless another
// approval of that tag is signed and not stopped. An approval is stopped if [CheckApproval]
// fails or its certificate is revoked.
//
// Approvals are found by tag name and commit, because a publisher can submit a tag as any
// source. Those in other suites count only if their certificate is among keys, the source's
// tag keys.
func checkApprovedTag(log *translog.Follower, r translog.Release, keys []policy.TagKey, revoked func(string) bool) error {
	var stopped error
	for _, s := range log.DecisionsOnCommit(r.Tag, r.Commit) {
		certificate := s.Decision.Certificate
		isTagKey := func(k policy.TagKey) bool { return signsWith(k, certificate) }
		if s.Approval.Suite != r.Suite && !slices.ContainsFunc(keys, isTagKey) {
			continue
		}
		if err := CheckApproval(log, s); err != nil {
			stopped = err
			continue
		}
		if revoked != nil && revoked(certificate) {
			stopped = fmt.Errorf("%s was signed by certificate %s, which is revoked", s.Approval.Subject(), certificate)
			continue
		}
		if s.Signed {
			return nil
		}
	}
	if stopped != nil {
		return fmt.Errorf("%w; have a new tag approved, and release that", stopped)
	}
	return nil
}

// signsWith reports whether a tag key accepts signatures by the OpenPGP key with the given
// fingerprint.
func signsWith(key policy.TagKey, fingerprint string) bool {
	parsed, err := openpgp.ParsePersonalKey(key.OpenPGP)
	return err == nil && parsed.SignsWith(fingerprint)
}
