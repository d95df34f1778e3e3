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

// wantAnnounced applies the lines of publish to the versions from before, and wants machines to get the result.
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

// machinesIn reads the architectures of an announced change.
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
