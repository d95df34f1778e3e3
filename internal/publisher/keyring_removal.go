package publisher

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
	"github.com/reprosign/reprosign/internal/service/health"
)

// KeyRemoval is the removal from the policy of a signing key that the clients of an index
// require.
type KeyRemoval struct {
	Fingerprint string

	index      IndexTarget
	successors []string // fingerprints of the keys that take over
}

// KeyRemovals returns the removals that the change from the policy before to after makes
// for the indexes that stay.
func KeyRemovals(before, after *policy.Policy) (removals []KeyRemoval) {
	for _, t := range targetsOf(before, "") {
		current := clientKeys(after, t.Name())
		for _, old := range clientKeys(before, t.Name()) {
			var successors []string
			for _, k := range current {
				if k.suite == old.suite && k.Use == old.Use {
					successors = append(successors, k.Fingerprint)
				}
			}
			if successors != nil && !slices.Contains(successors, old.Fingerprint) {
				removals = append(removals, KeyRemoval{old.Fingerprint, t, successors})
			}
		}
	}
	return removals
}

// clientKey is a certificate of a suite.
type clientKey struct {
	policy.Certificate

	suite string
}

// clientKeys returns the certificates with which the clients of an index verify updates. It
// returns nil if p lacks the index.
func clientKeys(p *policy.Policy, name IndexName) (keys []clientKey) {
	for _, t := range targetsOf(p, "").filter(func(t IndexTarget) bool { return t.Name() == name }) {
		for _, s := range p.Suites {
			for _, c := range s.Certificates {
				signsIndex := c.Use == policy.UseIndex && IndexName{s.Name, c.Index} == name
				// dnf and zypper also verify each package.
				signsPackages := c.Use == policy.UseArtifacts && t.Index.Format == policy.IndexRPM && t.countsSuite(s.Name)
				if signsIndex || signsPackages {
					keys = append(keys, clientKey{c, s.Name})
				}
			}
		}
	}
	return keys
}

// CheckKeyRemovals returns an error if one of removals would leave clients without updates,
// because their index lists no keyring package with a successor of the key. It accepts the
// removal of a key that can no longer sign, because it is revoked, lost or expired. It
// requires only c.Conn and c.Name.
func (c *Client) CheckKeyRemovals(ctx context.Context, removals []KeyRemoval) error {
	if len(removals) == 0 {
		return nil
	}
	findings, err := c.certificateFindings(ctx)
	if err != nil {
		return err
	}
	for _, r := range removals {
		if cannotSign(findings, r.Fingerprint) {
			continue
		}
		if err := c.checkKeyRemoval(ctx, r); err != nil {
			return failure.Advise(err, "if the key is lost, or your users get the new key without a keyring package, pass --without-keyring to reprosign policy edit")
		}
	}
	return nil
}

// cannotSign reports whether findings show that no signer can use the key with fingerprint.
func cannotSign(findings []health.Finding, fingerprint string) (isUnusable bool) {
	for _, f := range findings {
		if f.Name != fingerprint {
			continue
		}
		if !f.Level.AtLeast(health.Problem) {
			return false
		}
		isUnusable = true
	}
	return isUnusable
}

func (c *Client) checkKeyRemoval(ctx context.Context, r KeyRemoval) error {
	format, err := indexformat.Lookup(r.index.Index.Format)
	if err != nil {
		return err
	}
	x, err := c.LastSigned(ctx, r.index)
	if err != nil {
		return fmt.Errorf("looking for a keyring package with the successor of key %s: %w", r.Fingerprint, err)
	}
	if x == nil { // An index that was never signed has no clients.
		return nil
	}
	delivers := func(e repoindex.Entry, fingerprint string) bool {
		return x.cache.Provides(x.content, e, signingkey.ProvidedName(fingerprint))
	}
	if r.isPrepared(newestVersions(x.Packages, format), delivers) {
		return nil
	}
	err = failure.Newf(failure.Denied, "key %s is still needed: %v lists no current keyring package with its successor %s, so its clients would get no more updates",
		r.Fingerprint, r.index.Name(), words.Or(r.successors))
	return failure.Advise(err, "with both keys in the policy, run reprosign trust export, release and publish the keyring package, "+
		"and wait until your users have upgraded (docs/operate/signing-key.md#rotate)")
}

// isPrepared reports whether one of packages delivers a successor, and so does each package
// that delivers the old key.
func (r KeyRemoval) isPrepared(packages []repoindex.Entry, delivers func(e repoindex.Entry, fingerprint string) bool) (found bool) {
	for _, e := range packages {
		hasSuccessor := slices.ContainsFunc(r.successors, func(successor string) bool { return delivers(e, successor) })
		if !hasSuccessor && delivers(e, r.Fingerprint) {
			return false
		}
		found = found || hasSuccessor
	}
	return found
}

// newestVersions returns the highest version of each package, which is the version that an
// upgrade installs.
func newestVersions(packages []repoindex.Entry, format *indexformat.Format) []repoindex.Entry {
	newest := map[string]repoindex.Entry{}
	for _, e := range packages {
		if other, seen := newest[e.Name]; !seen || format.CompareVersions(e.Version, other.Version) > 0 {
			newest[e.Name] = e
		}
	}
	return slices.Collect(maps.Values(newest))
}
