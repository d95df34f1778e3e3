package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// checkSuites validates each suite. It also refuses a certificate that is listed more than
// once, in one suite or in several, unless each entry is marked as shared. A certificate
// with [UseApproved], which signs files that nobody rebuilt, may have no other use.
func (p Policy) checkSuites() error {
	names := map[string]bool{}
	certificates := map[string]Certificate{}
	checks := []func(*Suite) error{p.checkBuildAndSigningRules, (*Suite).checkGit, (*Suite).checkTimes, p.checkQuorum, p.checkIndexes, p.checkApprovals, p.checkBuildEnvironment, p.checkSecureBoot, p.checkConfirmed}
	for i := range p.Suites {
		s := &p.Suites[i]
		if err := attest.CheckName(s.Name); err != nil {
			return fmt.Errorf("suite: %w", err)
		}
		if names[s.Name] {
			return malformed("two suites are named %q", s.Name)
		}
		names[s.Name] = true
		for _, check := range checks {
			if err := check(s); err != nil {
				return fmt.Errorf("suite %q: %w", s.Name, err)
			}
		}
		for _, c := range s.Certificates {
			other, taken := certificates[c.Fingerprint]
			// Exactly one of the two entries is for approved files.
			if taken && (other.Use == UseApproved) != (c.Use == UseApproved) {
				return malformed("suite %q: certificate %s has the uses %s and %s; one with use %s has no other, so that users can tell by the key what was not rebuilt",
					s.Name, c.Fingerprint, other.Use, c.Use, UseApproved)
			}
			if taken && !(other.Shared && c.Shared) {
				return malformed("suite %q: certificate %s serves another suite or use already; to permit this, set shared: true wherever it is listed", s.Name, c.Fingerprint)
			}
			certificates[c.Fingerprint] = c
		}
	}
	return nil
}

// checkBuildAndSigningRules validates the suite's mode, back-ends, artifact kinds, recipes
// and certificates.
func (p Policy) checkBuildAndSigningRules(s *Suite) error {
	if s.Mode != ModeEnforce {
		return malformed("mode %q, expected %q", clip(string(s.Mode)), ModeEnforce)
	}
	if err := checkList("back-end", s.Backends, attest.CheckName); err != nil {
		return err
	}
	if err := checkList("artifact kind", s.Kinds, checkWord); err != nil {
		return err
	}
	if s.Recipes != nil {
		if err := checkCount("recipes", len(s.Recipes), 1, MaxEntries); err != nil {
			return fmt.Errorf("%w; leave the list out to allow all", err)
		}
	}
	for i, d := range s.Recipes {
		if d.IsZero() || slices.Contains(s.Recipes[:i], d) {
			return malformed("recipe %s is zero or listed twice", d.Short())
		}
	}
	artifacts := 0
	for i, c := range s.Certificates {
		if err := c.check(); err != nil {
			return err
		}
		if c.Use != UseArtifacts {
			continue
		}
		// checkSuites refuses a repeated certificate that is not shared.
		if c.Shared && slices.Contains(s.Certificates[:i], c) {
			return malformed("certificate %s is listed twice for artifacts", c.Fingerprint)
		}
		artifacts++
	}
	return checkCount("artifact certificates", artifacts, p.minCertificates(), MaxCertificates)
}

func (c Certificate) check() error {
	if err := attest.CheckFingerprint(c.Fingerprint); err != nil {
		return fmt.Errorf("certificate: %w", err)
	}
	if c.Use != UseArtifacts && c.Use != UseIndex && c.Use != UseApproved {
		return malformed("certificate %s: use %q, expected %q, %q or %q", c.Fingerprint, clip(string(c.Use)), UseArtifacts, UseIndex, UseApproved)
	}
	if c.Use == UseApproved && c.Index != "" {
		return malformed("certificate %s signs what is approved, so it names no index", c.Fingerprint)
	}
	if c.Use == UseArtifacts && c.Index != "" {
		return malformed("certificate %s signs artifacts, so it names no index", c.Fingerprint)
	}
	return nil
}

func (s *Suite) checkTimes() error {
	const most = Seconds(MaxDeadline / time.Second)
	if s.Deadline < 1 || s.Deadline > most {
		return malformed("deadline %v, 1s to %v allowed", s.Deadline, most)
	}
	if s.Settle < 0 || s.Settle > s.Deadline {
		return malformed("settle time %v, 0s to the deadline of %v allowed", s.Settle, s.Deadline)
	}
	const longestAge = Seconds(LongestCheckpointAge / time.Second)
	// Zero is accepted too, and selects the default.
	if s.MaxCheckpointAge < 0 || s.MaxCheckpointAge > longestAge {
		return malformed("max_checkpoint_age %v, 1s to %v allowed", s.MaxCheckpointAge, longestAge)
	}
	if s.Retries < 0 || s.Retries > MaxRetries {
		return malformed("%d retries, 0 to %d allowed", s.Retries, MaxRetries)
	}
	return nil
}

// checkBuildEnvironment validates the suite's settings for build environments: KeepPackages
// and Archives.
func (p Policy) checkBuildEnvironment(s *Suite) error {
	const longest = Seconds(MaxValidity / time.Second)
	// Zero is accepted too, and selects the default.
	if s.KeepPackages < 0 || s.KeepPackages > longest {
		return malformed("keep_packages %v, 1s to %v allowed", s.KeepPackages, longest)
	}
	if s.Archives == nil {
		return nil
	}
	return p.checkArchiveNames("archives", s.Archives)
}

// checkQuorum validates the suite's rebuilders, threshold, minimum isolation and tolerated
// dissent (how many operators may build different files). The threshold n is compared with
// m, the number of distinct operators among the rebuilders. Unless the policy is insecure,
// n must be more than half of m, because otherwise two different artifact sets could both
// reach n.
func (p Policy) checkQuorum(s *Suite) error {
	// The list may be empty only while the policy has no rebuilders at all.
	if len(p.Rebuilders) > 0 {
		if err := checkList("rebuilder", s.Rebuilders, attest.CheckName); err != nil {
			return err
		}
	}
	var members []*Rebuilder
	for _, name := range s.Rebuilders {
		r, err := p.Rebuilder(name)
		if err != nil {
			return fmt.Errorf("%w: %w", attest.ErrMalformed, err)
		}
		members = append(members, r)
	}
	n := s.Threshold
	// A suite without rebuilders must have rules that work when the first rebuilder joins.
	m := max(1, countOperators(members))
	if n < 1 || n > m {
		return malformed("threshold %d of %d operators", n, m)
	}
	if n < secureThreshold && !p.Insecure {
		return malformed("threshold %d, at least %d needed unless the policy is insecure", n, secureThreshold)
	}
	if 2*n <= m && !p.Insecure {
		return malformed("threshold %d of %d operators: more than half needed unless the policy is insecure", n, m)
	}
	// Only the m-n operators outside a quorum can dissent. Tolerating n or more of them
	// would let two different sets be agreed.
	if s.MaxDissent < 0 || s.MaxDissent > m-n || s.MaxDissent >= n {
		return malformed("max_dissent %d: at most %d operators can dissent from %d that agree, and fewer than agree", s.MaxDissent, m-n, n)
	}
	if !s.MinIsolation.Valid() {
		return malformed("minimum isolation %q is not a known level", clip(string(s.MinIsolation)))
	}
	if s.MinIsolation == attest.IsolationNone && !p.Insecure {
		return malformed("minimum isolation %q needs an insecure policy", s.MinIsolation)
	}
	return nil
}

// CheckRelease checks the artifacts of a release of source: it calls [Suite.CheckArtifacts]
// on set, and [Suite.CheckFileName] on each file in it.
func (s *Suite) CheckRelease(source string, set attest.Artifacts) error {
	if err := s.CheckArtifacts(set); err != nil {
		return err
	}
	for _, a := range set.Files() {
		if err := s.CheckFileName(source, a.Name); err != nil {
			return err
		}
	}
	return nil
}

// CheckArtifacts refuses a set that is malformed, or has a file of a kind that the suite
// does not list. It also refuses an Authenticode digest or rpm header if the suite does not
// make that kind of signature.
func (s *Suite) CheckArtifacts(set attest.Artifacts) error {
	if err := set.Check(); err != nil {
		return fmt.Errorf("suite %q: %w", s.Name, err)
	}
	for _, a := range set {
		if err := s.checkDerived(a); err != nil {
			return err
		}
		if !attest.IsDerived(a.Name) && !slices.Contains(s.Kinds, a.Kind) {
			return fmt.Errorf("suite %q: artifact %q is of kind %q, allowed are %s", s.Name, a.Name, a.Kind, strings.Join(s.Kinds, ", "))
		}
	}
	return nil
}
