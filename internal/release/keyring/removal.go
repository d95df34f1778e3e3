package keyring

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/service/health"
)

// Removal is the removal from the policy of a signing key that the clients of an index
// require.
type Removal struct {
	Fingerprint string

	index      signindex.Target
	successors []string // fingerprints of the keys that take over
}

// Removals returns the removals that the change from the policy before to after makes
// for the indexes that stay.
func Removals(before, after *policy.Policy) (removals []Removal) {
	for _, t := range signindex.TargetsOf(before, "") {
		current := clientKeys(after, t.Name())
		for _, old := range clientKeys(before, t.Name()) {
			var successors []string
			for _, k := range current {
				if k.suite == old.suite && k.Use == old.Use {
					successors = append(successors, k.Fingerprint)
				}
			}
			if successors != nil && !slices.Contains(successors, old.Fingerprint) {
				removals = append(removals, Removal{old.Fingerprint, t, successors})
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
func clientKeys(p *policy.Policy, name signindex.Name) (keys []clientKey) {
	for _, t := range signindex.TargetsOf(p, "").Filter(func(t signindex.Target) bool { return t.Name() == name }) {
		for _, s := range p.Suites {
			for _, c := range s.Certificates {
				signsIndex := c.Use == policy.UseIndex && signindex.Name{Suite: s.Name, Index: c.Index} == name
				// dnf and zypper also verify each package.
				signsPackages := c.Use == policy.UseArtifacts && t.Index.Format == policy.IndexRPM && t.CountsSuite(s.Name)
				if signsIndex || signsPackages {
					keys = append(keys, clientKey{c, s.Name})
				}
			}
		}
	}
	return keys
}

// CustomerKeys returns the sorted fingerprints of the certificates with which the clients of
// an index verify updates.
func CustomerKeys(p *policy.Policy, name signindex.Name) []string {
	var fingerprints []string
	for _, k := range clientKeys(p, name) {
		fingerprints = append(fingerprints, k.Fingerprint)
	}
	slices.Sort(fingerprints)
	return slices.Compact(fingerprints)
}

// CheckRemovals returns an error if one of removals would leave clients without updates,
// because their index lists no keyring package with a successor of the key. It accepts the
// removal of a key that can no longer sign, because it is revoked, lost or expired. It
// requires only c.Conn and c.Name.
func CheckRemovals(ctx context.Context, c *publisher.Client, removals []Removal) error {
	if len(removals) == 0 {
		return nil
	}
	findings, err := CertificateFindings(ctx, c)
	if err != nil {
		return err
	}
	for _, r := range removals {
		if cannotSign(findings, r.Fingerprint) {
			continue
		}
		if err := checkKeyRemoval(ctx, c, r); err != nil {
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

func checkKeyRemoval(ctx context.Context, c *publisher.Client, r Removal) error {
	format, err := indexformat.Lookup(r.index.Index.Format)
	if err != nil {
		return err
	}
	x, err := signindex.LastSigned(ctx, c, r.index)
	if err != nil {
		return fmt.Errorf("looking for a keyring package with the successor of key %s: %w", r.Fingerprint, err)
	}
	if x == nil { // An index that was never signed has no clients.
		return nil
	}
	delivers := func(e repoindex.Entry, fingerprint string) bool {
		return x.Provisions.Provides(e, signingkey.ProvidedName(fingerprint))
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
func (r Removal) isPrepared(packages []repoindex.Entry, delivers func(e repoindex.Entry, fingerprint string) bool) (found bool) {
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

// CertificateFindings returns the signers' findings about their certificates. The Name of
// each is the fingerprint, and Ends is the expiry of the signer's copy.
func CertificateFindings(ctx context.Context, c *publisher.Client) ([]health.Finding, error) {
	report, err := c.Conn.Health(ctx, bus.HealthRequest{})
	if err != nil {
		return nil, publisher.AdviseRetry(err)
	}
	var findings []health.Finding
	for _, f := range report.Findings {
		if f.Topic == health.Certificate {
			f.Name = path.Base(f.Name) // The signer's name may precede the fingerprint.
			findings = append(findings, f)
		}
	}
	return findings, nil
}
