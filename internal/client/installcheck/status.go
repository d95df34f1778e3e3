package installcheck

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// Status describes a repository for which the user has enabled the check of packages. Its
// JSON is part of the output of reprosign-verify status.
type Status struct {
	Settings

	Name      string        `json:"name"`
	Policy    uint64        `json:"policy"`    // the serial of the newest policy that the machine knows
	Log       string        `json:"log"`       // the origin of that policy's log
	Checksum  attest.Digest `json:"checksum"`  // of the trust file with that policy; see [verify.TrustChecksum]
	Threshold int           `json:"threshold"` // operators that this policy requires
	// Problems are faults that need the user's attention, such as a missing hook, a full
	// disk or a refused index.
	Problems []string `json:"problems,omitzero"`
	Warnings []string `json:"warnings,omitzero"`
}

// Status describes the enabled repositories, sorted by name. It requires neither root nor a network.
func (m *Machine) Status(ctx context.Context) ([]*Status, error) {
	all, err := m.repositories()
	if err != nil {
		return nil, err
	}
	statuses := make([]*Status, len(all))
	for i, r := range all {
		if err := r.load(); err != nil {
			return nil, err
		}
		statuses[i] = r.status(ctx, all)
	}
	return statuses, nil
}

func (r *repository) status(ctx context.Context, enabled []*repository) *Status {
	newest := r.chain.Newest()
	s := &Status{Settings: r.Settings, Name: r.name, Policy: newest.Serial, Log: newest.Log.Origin}
	_, locateErr := r.locate(ctx)
	checksum, checksumErr := verify.TrustChecksum(r.trust)
	s.Checksum = checksum
	problems := []error{checksumErr, adviseIfMoved(locateErr), r.checkHooks(ctx), r.checkPolicy(), r.checkNothingLost(), r.machine.checkStateHasRoom()}
	for _, err := range append(problems, r.alarms()...) {
		if err != nil {
			s.Problems = append(s.Problems, failure.InlineAdvice(err).Error())
		}
	}
	if newest.Insecure {
		s.warnf("%s%v", policy.LevelMark, policy.LevelOf(&newest.Policy))
	}
	if attest.At(r.machine.Now()) >= newest.Expires {
		s.warnf("policy %d expired at %v, and the repository has served no later one; the mirror may be holding back updates", newest.Serial, newest.Expires)
	}
	for _, other := range enabled {
		// Warn of another repository that is enabled at the same location with other
		// requirements.
		if other.name != r.name && other.sameLocation(r) && !slices.Equal(other.requirementFlags(), r.requirementFlags()) {
			s.warnf("%s has the same location but other options, and the server chooses which suite it offers; --warn counts only if both have it", other.name)
		}
	}
	if suite, err := newest.Suite(r.Suite); err == nil {
		s.Threshold = suite.Threshold
		s.warnOfRefusals(suite)
		s.warnOfWeakerSuites(&newest.Policy, suite)
	}
	return s
}

// warnOfRefusals warns if the repository's policy promises less than the user requires, because the hook will
// then refuse some of its packages.
func (s *Status) warnOfRefusals(suite *policy.Suite) {
	if s.Warn {
		return
	}
	if s.Operators > suite.Threshold {
		s.warnf("the repository publishes packages that only %s built; this machine refuses such packages", words.Count(suite.Threshold, "operator"))
	}
	for _, x := range suite.Indexes {
		if x.Format == s.Manager && x.Rule != attest.IndexAll {
			s.warnf("index %s has the rule %s, so it may list packages that were not rebuilt; if you use that index, they are refused here", x.Name, x.Rule)
		}
	}
}

// warnOfWeakerSuites warns if an index also lists packages of a suite that needs fewer operators than the
// enabled suite.
func (s *Status) warnOfWeakerSuites(newest *policy.Policy, suite *policy.Suite) {
	for _, x := range suite.Indexes {
		if x.Format != s.Manager {
			continue
		}
		for _, other := range x.Also {
			required := max(s.Operators, evidencelayout.RequiredOperators(newest, suite.Name, other))
			if required < suite.Threshold {
				s.warnf("index %s also lists packages of suite %s, which need only %s; --operators requires more", x.Name, other, words.Count(required, "operator"))
			}
		}
	}
}

func (s *Status) warnf(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

// checkHooks returns an error if a required hook is missing or was changed, or if the package manager does not
// run it.
func (r *repository) checkHooks(ctx context.Context) error {
	hooks, err := r.machine.hooks(ctx, r.Manager)
	if err != nil {
		return err
	}
	for _, h := range hooks {
		if !h.Optional && !hasContent(h.Path, h.Content) {
			return fmt.Errorf("the hook %s is missing or changed, so packages may not be checked; run enable again", h.Path)
		}
	}
	ctx, done := r.machine.withManagerTimeout(ctx, r.Manager)
	defer done()
	return r.machine.Managers[r.Manager].CheckHooks(ctx, r.machine.hookCommand())
}
