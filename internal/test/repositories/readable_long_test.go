//go:build long

package repositories_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongOnlyFieldsThatClientsOfDebian12Or13RefuseAreFaults(t *testing.T) {
	t.Parallel()
	var systems []string
	for _, release := range []string{debian12, debian13} {
		systems = append(systems, debianSystem(t, release, "pacman-package-manager", "gpg", "curl", "wget"))
	}
	generated := map[string]int{"deb": 300, "pacman": 60}
	for _, c := range clientTrials {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.compare(t, 2, generated[c.name], systems...)
		})
	}
}

func TestLongDebiansListsHaveNoFault(t *testing.T) {
	t.Parallel()
	const download = `/usr/lib/apt/apt-helper download-file "$0" "$PWD/Packages.xz" >/dev/null 2>&1; xz -dc Packages.xz`
	for _, release := range []string{debian12, debian13} {
		url := strings.TrimSuffix(harness.DebianMirror(t), "/") + "/dists/" + release + "/main/binary-amd64/Packages.xz"
		list := harness.Succeed(t, t.TempDir(), nil, "sh", "-ec", download, url)
		report := testkit.Must(lint.InList(strings.NewReader(list)))
		if len(report.Files) < 60_000 {
			t.Errorf("%s has only %d entries", release, len(report.Files))
		}
		for _, f := range report.Findings {
			t.Errorf("%s: %v", f.File, f.Fault)
		}
	}
}
