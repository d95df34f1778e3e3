package repoevidence

import "github.com/reprosign/reprosign/attest/policy"

// RequiredOperators returns how many operators must have built a package before clients install it
// from an index of a suite. builtFor is the suite of the package's release, which differs if the index
// takes packages from other suites.
//
// The threshold of the newest policy counts, and not the threshold under which the package was
// decided. Otherwise whoever holds the keys of an earlier, weaker policy could still build alone.
func RequiredOperators(newest *policy.Policy, suite, builtFor string) int {
	for _, name := range []string{builtFor, suite} {
		if s, err := newest.Suite(name); err == nil {
			return s.Threshold
		}
	}
	return 0
}
