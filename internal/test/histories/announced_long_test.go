//go:build long

package histories_test

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

var announcedChange = regexp.MustCompile(`(?m)^(\S+): (\S+) -> (\S+) \((.+)\)$`)

// installedVersions returns the versions that real machines get from an index.
func (d *commandDriver) installedVersions(index string) map[need]string {
	versions := map[need]string{}
	for n, f := range d.offers(index) {
		versions[n] = d.format.spell(f.version)
	}
	return versions
}

// wantAnnounced applies the changes that publish printed in output to the versions in
// before, and fails the test unless machines now install exactly the resulting versions.
func (d *commandDriver) wantAnnounced(index string, before map[need]string, output string) {
	announced := maps.Clone(before)
	for _, line := range announcedChange.FindAllStringSubmatch(output, -1) {
		name, from, to := line[1], line[2], line[3]
		for _, machine := range d.machinesIn(line[4]) {
			n := need{name, machine}
			if announced[n] != strings.TrimPrefix(from, "nothing") {
				d.t.Fatalf("%s had %s %q, but publish says:\n%s", machine, name, announced[n], output)
			}
			announced[n] = to
			if to == "nothing" {
				delete(announced, n)
			}
		}
	}
	if got := d.installedVersions(index); !maps.Equal(got, announced) {
		d.t.Fatalf("machines went from %v to %v, but publish says:\n%s", before, got, output)
	}
}

// machinesIn parses the architecture list of an announced change, and returns the machine
// architectures that it covers.
func (d *commandDriver) machinesIn(text string) []string {
	if d.format == pacman {
		return d.format.machines
	}
	if d.format.hasSignedPackages() {
		text = strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64", "noarch", allArchitectures).Replace(text)
	}
	named, excepted, _ := strings.Cut(text, " except ")
	return filter(d.format.machines, func(machine string) bool {
		if named == allArchitectures {
			return !slices.Contains(strings.Split(excepted, ", "), machine)
		}
		return slices.Contains(strings.Split(named, ", "), machine)
	})
}
