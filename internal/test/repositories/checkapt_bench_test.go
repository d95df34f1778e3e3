//go:build bench

package repositories_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
)

// TestBenchAptChecks200Packages measures what the hooks add to apt-get update and apt-get install.
// Of a small index, the update gets all evidence. Of a large index, the installation gets what it needs.
func TestBenchAptChecks200Packages(t *testing.T) {
	// The scripts run in the root directory of the machine.
	m := &measurement{
		history: newHistory(t, policy.IndexApt),
		manager: hostApt,
		// Other tests and many containers set force-unsafe-io. Here dpkg waits for the disk, as it does for users.
		install: "apt-get --yes --option DPkg::Options::=--refuse-unsafe-io install",
		remove:  "apt-get --yes purge",
		forget:  "apt-get clean; rm -f var/lib/apt/lists/*_* var/lib/reprosign-verify/*/evidence/*",
		wrap:    `sed -i "s|exit 0; |&python3 $PWD/` + usageProgram + ` |" etc/apt/apt.conf.d/00-reprosign-verify`,
		unwrap:  `sed -i "s|python3 [^ ]* ||" etc/apt/apt.conf.d/00-reprosign-verify`,
	}
	m.packPackages()
	debian := largestListOfDebian(t)
	t.Logf("Debian's list has %d packages", strings.Count(debian, "\nFilename:"))
	for _, f := range []fillers{
		{name: "alone"},
		{name: "beside Debian", other: debian},
		{name: "among Debian's packages", checked: debian},
	} {
		t.Run(f.name, func(t *testing.T) { m.compare(t, f) })
	}
}

// largestListOfDebian returns a list that the apt of this machine has stored.
func largestListOfDebian(t *testing.T) string {
	t.Helper()
	return harness.Succeed(t, "", nil, "sh", "-ec", `/usr/lib/apt/apt-helper cat-file "$(
		apt-get indextargets --format '$(FILENAME)' 'Label: Debian' 'Identifier: Packages' | xargs ls -S | head -n 1)"`) + "\n"
}
