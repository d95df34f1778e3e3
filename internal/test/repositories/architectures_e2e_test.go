//go:build e2e

package repositories_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// acceptedByDnf prints a line for each kind of machine that dnf knows, with the architectures that the machine
// accepts. They begin with its own, and are in the order in which dnf prefers them.
const acceptedByDnf = `import dnf.rpm, hawkey
for machine in dnf.rpm._BASEARCH_MAP:
    print(*[a for a in hawkey.Sack(arch=machine).list_arches() if a != "noarch"])
`

func TestE2EOurFamiliesOfArchitecturesHaveTheOrderInWhichDnfPrefersThem(t *testing.T) {
	t.Parallel()
	printed := harness.Succeed(t, t.TempDir(), nil, "/usr/bin/python3", "-c", acceptedByDnf)
	harness.Expect(t, printed, "x86_64 ", "armv7hl armv6hl")
	for line := range strings.Lines(printed) {
		accepted := strings.Fields(line)
		if len(accepted) < 2 || accepted[0] == "ia64" { // No distribution supports ia64 any more.
			continue
		}
		isNotAccepted := func(architecture string) bool { return !slices.Contains(accepted, architecture) }
		ours := slices.DeleteFunc(slices.Clone(pkgname.RPMFamily(accepted[0])), isNotAccepted)
		if !slices.Equal(ours, accepted) {
			t.Errorf("dnf accepts %q, and we expect %q", accepted, ours)
		}
	}
}
