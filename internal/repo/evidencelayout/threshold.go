package evidencelayout

import "github.com/reprosign/reprosign/attest/policy"

// RequiredOperators returns how many operators must have built a package before clients
// install it from an index of suite. builtFor is the suite of the package's release, which
// differs if the index takes packages from other suites. The result is the threshold of
// builtFor in newest, or else that of suite, or 0 if newest has neither.
//
// It uses the newest policy instead of the policy under which the package was decided.
// Otherwise an attacker with the keys of an earlier, weaker policy could still build alone.
func RequiredOperators(newest *policy.Policy, suite, builtFor string) int {
	for _, name := range []string{builtFor, suite} {
		if s, err := newest.Suite(name); err == nil {
			return s.Threshold
		}
	}
	return 0
}
