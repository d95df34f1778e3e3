//go:build e2e

package sequences_test

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// This part of the model follows docs/reference/repositories.md. The index has the rule "all".

// entry is a file with the package name and version that an index gives it.
type entry struct {
	file    file
	name    string
	version int
}

// packageEntry returns a package's file under its true name and version.
func packageEntry(name string, version int, variant string) entry {
	return entry{file{fmt.Sprintf("%s_%d.0_amd64.deb", name, version), variant}, name, version}
}

func (e entry) isTruthful() bool { return e == packageEntry(e.name, e.version, e.file.variant) }

func (e entry) String() string {
	if e.isTruthful() {
		return e.file.String()
	}
	return fmt.Sprintf("%v as %s %d.0", e.file, e.name, e.version)
}

// subjects returns the subjects whose exemption would admit e to an index.
func (e entry) subjects() []subject {
	if !e.isTruthful() {
		return []subject{{file: e.file}}
	}
	return []subject{{file: e.file}, {name: e.name}}
}

// repository models the history of the signed indexes, whether or not they were served.
type repository struct {
	// listed is the last signed index. Each entry has the number of the oldest exemption that can have let it in.
	listed      map[entry]int
	everListed  map[entry]bool
	replaced    map[entry]bool  // the entry has left, and another file of its package was listed then or later
	lostVersion map[string]bool // a file of the package was removed or gave way to a lower version, and was never rebuilt
	marks       map[entry]mark
}

func newRepository() repository {
	return repository{map[entry]int{}, map[entry]bool{}, map[entry]bool{}, map[string]bool{}, map[entry]mark{}}
}

func (r repository) clone() repository {
	return repository{maps.Clone(r.listed), maps.Clone(r.everListed), maps.Clone(r.replaced), maps.Clone(r.lostVersion), maps.Clone(r.marks)}
}

func (r repository) entries() []entry { return sortedKeys(r.listed) }

// hasLeft reports whether an earlier index listed an entry, but the last index does not.
func (r repository) hasLeft(e entry) bool { return r.everListed[e] && !r.lists(e) }

func (r repository) lists(e entry) bool {
	_, isListed := r.listed[e]
	return isListed
}

func (m *model) publish(entries []entry) {
	m.moveMarks(entries)
	for e := range m.repository.listed {
		successor, isListed := newestOf(e.name, entries)
		if !m.isCovered(e) && (!isListed || successor.version < e.version) {
			m.repository.lostVersion[e.name] = true
		}
	}
	listed := map[entry]int{}
	for _, e := range entries {
		listed[e] = m.oldestExemptionFor(e)
		if m.repository.lists(e) {
			listed[e] = m.repository.listed[e]
		}
		m.repository.everListed[e] = true
	}
	m.repository.listed = listed
	for e := range m.repository.everListed {
		if _, isListed := newestOf(e.name, entries); isListed {
			m.repository.replaced[e] = !m.repository.lists(e)
		}
	}
}

func (m *model) judgeIndex(entries []entry) judgement {
	if m.revoked[policy.UseIndex] {
		return refusal("the certificate is revoked")
	}
	var parts []judgement
	for _, e := range entries {
		parts = append(parts, m.judgeFiles([]file{e.file}, policy.UseIndex), m.judgeQuorum(e.file), m.judgeEntry(e), m.judgeVersion(e, entries))
		parts = append(parts, m.judgeMixedExemptions(e))
	}
	return strictest(parts...)
}

// judgeQuorum refuses a file whose quorum needed a stolen key, even if the file is exempt.
func (m *model) judgeQuorum(f file) judgement {
	releases := m.signedReleasesOf(f)
	if len(releases) == 0 && m.perhapsDecided[f] {
		return notPromised
	}
	isConfirmed := func(r release) bool { return !m.neededStolenKey(r) }
	if !slices.ContainsFunc(releases, m.neededStolenKey) {
		return allowed
	}
	if slices.ContainsFunc(releases, func(r release) bool { return isConfirmed(r) && !r.withdrawn }) {
		return allowed
	}
	// The manual does not say whether a withdrawn release confirms a file in place of a stolen key.
	if slices.ContainsFunc(releases, isConfirmed) || m.perhapsDecided[f] {
		return notPromised
	}
	return refusal("the quorum for %v needed a stolen key", f)
}

func (m *model) signedReleasesOf(f file) (releases []release) {
	for _, r := range m.releases {
		if r.signed && slices.Contains(r.files, f) {
			releases = append(releases, r)
		}
	}
	return releases
}

func (m *model) isDecided(f file) bool { return len(m.signedReleasesOf(f)) > 0 }

func (m *model) isCovered(e entry) bool { return e.isTruthful() && m.isDecided(e.file) }

func (m *model) isPerhapsCovered(e entry) bool {
	return m.isCovered(e) || e.isTruthful() && m.perhapsDecided[e.file]
}

// judgeEntry requires that an entry is covered, is exempt, or may stay.
func (m *model) judgeEntry(e entry) judgement {
	if m.isCovered(e) || m.isExempt(subject{file: e.file}) {
		return allowed
	}
	if m.perhapsDecided[e.file] {
		return notPromised
	}
	if !e.isTruthful() || !m.isExempt(subject{name: e.name}) {
		return m.judgeKeeping(e)
	}
	if m.repository.lists(e) {
		return allowed // even if a rebuild has given other bytes since
	}
	if first, taken := m.names[e.file.name]; taken && first != e.file {
		return refusal("the name of %v was signed as %v", e, first)
	}
	if m.isNamePerhapsTaken(e.file) {
		return notPromised
	}
	return allowed
}
