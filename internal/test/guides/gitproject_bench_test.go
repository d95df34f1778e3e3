//go:build bench

package guides_test

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// TestBenchReleaseOfASmallPythonProject measures from submit to the files, with three agents.
func TestBenchReleaseOfASmallPythonProject(t *testing.T) {
	one := threeOperators(t)
	one.Run(t, "reprosign suite add releases --git --tag-key hello=maintainer.pub --key "+firstAdmin)
	var times []time.Duration
	for i := range 6 {
		one.Run(t, fmt.Sprintf(`cd hello
sed -i 's/^version = .*/version = "2.%[1]d"/' pyproject.toml
git commit -q -a -m 'Next version'
git tag --sign -m Release v2.%[1]d`, i))
		start := time.Now()
		one.Run(t, fmt.Sprintf("reprosign submit hello@v2.%[1]d --suite releases --wait --out dist-%[1]d", i))
		times = append(times, time.Since(start).Round(100*time.Millisecond))
		awaitAllVotes(t, one, fmt.Sprintf("dist-%d", i))
	}
	prepared := slices.Sorted(slices.Values(times[1:]))
	t.Logf("with a new environment %v; then median %v, longest %v", times[0], prepared[len(prepared)/2], prepared[len(prepared)-1])
}
