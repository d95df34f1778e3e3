//go:build e2e

package apt

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2EUpgradesAreWhatAptPlans(t *testing.T) {
	for name, c := range map[string]struct {
		installed, offered string // fields of the package app, whose source offers version 1
		preferences        string
		downloads          int
		isSimple           bool
	}{
		"up to date":          {installed: "Version: 1\n", isSimple: true},
		"older offer":         {installed: "Version: 2\n", isSimple: true},
		"same dependency":     {installed: "Version: 0\nDepends: lib (>= 0)\n", offered: "Depends: lib (>= 1)\n", downloads: 1, isSimple: true},
		"new dependency":      {installed: "Version: 0\n", offered: "Pre-Depends: new\n", downloads: 2},
		"new recommendation":  {installed: "Version: 0\nSuggests: new\n", offered: "Recommends: new\n", downloads: 2},
		"another alternative": {installed: "Version: 0\nDepends: lib (>= 1) | new\n", offered: "Depends: lib (>= 2) | new\n", downloads: 2},
		"pinned older offer":  {installed: "Version: 2\n", preferences: "Package: app\nPin: version 1\nPin-Priority: 1001\n", downloads: 1},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			const installed = "Architecture: all\nStatus: install ok installed\n"
			m.write("var/lib/dpkg/status", "Package: lib\nVersion: 1\n"+installed+"\nPackage: app\n"+installed+c.installed)
			m.write("etc/apt/preferences.d/app", c.preferences)
			m.offer([]string{m.entry("new", "new")}, []string{m.entry("app", "app") + c.offered})
			s := testkit.Must(Manager{}.Open(t.Context())).(*store)

			want := s.plannedUpgrades(t.Context())
			if len(want) != c.downloads {
				t.Fatalf("apt plans %v, want %d downloads", want, c.downloads)
			}
			if got := s.upgrades(t.Context()); !slices.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			if _, err := s.simpleUpgrades(); c.isSimple && err != nil {
				t.Errorf("apt had to plan the upgrade: %v", err)
			}
		})
	}
}
