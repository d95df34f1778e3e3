//go:build e2e

package sequences_test

import (
	"slices"
	"strings"
)

// This part of the model follows "Versions" in docs/spec/coverage.md. The promise is that the version which a client would
// choose goes down only if the admins have signed something about that very package.

// mark records that a signed index has listed an entry. Unless the mark is waived, no lower
// version may become the newest.
type mark struct {
	isWaived bool
	waivedBy int // the number of the exemption with which the admins have rolled back below the mark
}

// newestOf returns the entry of a package that a client would choose.
func newestOf(name string, entries []entry) (newest entry, isListed bool) {
	for _, e := range entries {
		if e.name == name && (!isListed || e.version > newest.version) {
			newest = e
			isListed = true
		}
	}
	return newest, isListed
}

// floor returns the version below which a publisher alone can never go.
func (m *model) floor(name string) (version int) {
	for e, k := range m.repository.marks {
		isWaived := k.isWaived && !m.isVoid(m.exemptions[k.waivedBy])
		if e.name == name && !isWaived && !m.isPerhapsDropped(e) {
			version = max(version, e.version)
		}
	}
	return version
}

// isPerhapsDropped reports whether an entry may have stopped counting: an admin has withdrawn its file, or the log
// does not know its version. The manual admits the second case only for a name that was exempt at some time.
func (m *model) isPerhapsDropped(e entry) bool {
	if m.files[e.file] == withdrawn || m.files[e.file] == uncertain {
		return true
	}
	return m.hasUnknownVersion(e) && m.wasEverExempt(subject{name: e.name})
}

func (m *model) hasUnknownVersion(e entry) bool { return m.repository.hasLeft(e) && !m.isCovered(e) }

// moveMarks updates the marks for a newly signed index that lists entries.
func (m *model) moveMarks(entries []entry) {
	for e, k := range m.repository.marks {
		newest, isListed := newestOf(e.name, entries)
		if !isListed || slices.Contains(entries, e) {
			continue
		}
		number, isExempt := m.lastingExemption(subject{file: newest.file})
		switch {
		case newest.version >= e.version:
			if !m.isCovered(e) {
				delete(m.repository.marks, e) // from now on, the successor's mark stands for it
			}
		case m.isPerhapsDropped(e):
			delete(m.repository.marks, e) // a later lift does not bring it back
		case isExempt && m.isPerhapsCovered(newest) && (!k.isWaived || m.isVoid(m.exemptions[k.waivedBy])):
			m.repository.marks[e] = mark{isWaived: true, waivedBy: number}
		}
	}
	for _, e := range entries {
		m.repository.marks[e] = mark{}
	}
}

// judgeVersion judges one entry of an index.
func (m *model) judgeVersion(e entry, entries []entry) judgement {
	if !e.isTruthful() {
		return m.judgeMisnamed(e)
	}
	if m.isExempt(subject{file: e.file}) {
		return m.judgeExempt(e)
	}
	if newest, _ := newestOf(e.name, entries); newest != e {
		return m.judgeOlderVersion(e)
	}
	return strictest(m.judgeGoingDown(e), m.judgeGoingUp(e))
}

// judgeExempt judges an exempt file under its true name. If no decision confirms that name, and the last index
// gave the file another name, the signer cannot know which of the two names is false.
func (m *model) judgeExempt(e entry) judgement {
	if m.isListedAsAnotherPackage(e) && !m.isPerhapsCovered(e) {
		return m.judgeMisnamed(e)
	}
	return allowed
}

func (m *model) isListedAsAnotherPackage(e entry) bool {
	return slices.ContainsFunc(m.repository.entries(), func(other entry) bool { return other.file == e.file && other.name != e.name })
}

// judgeMisnamed judges an exempt file under a false name. An exemption names only bytes, so the signer can
// refuse the entry only if it knows what the file is. If the entry is signed, it waives no mark.
func (m *model) judgeMisnamed(e entry) judgement {
	isKnown := m.isListedAsAnotherPackage(e) || m.isDecided(e.file) && !isFileOf(e.name, e.file)
	// The floor may come from this very file, which an earlier index has listed in a higher version.
	isOwnMark := func(other entry) bool {
		return other.file == e.file && other.name == e.name && other.version > e.version
	}
	hasOwnMark := slices.ContainsFunc(sortedKeys(m.repository.marks), isOwnMark)
	if isKnown && e.version < m.floor(e.name) && !m.repository.lists(e) && !hasOwnMark {
		return refusal("%v is known as another package", e.file)
	}
	return notPromised
}

// judgeOlderVersion judges an entry beside a newer version, which clients do not choose.
func (m *model) judgeOlderVersion(e entry) judgement {
	if m.isCovered(e) || m.repository.lists(e) {
		return allowed
	}
	if e.version < m.floor(e.name) && !m.perhapsDecided[e.file] {
		return refusal("%v was never rebuilt, and is below version %d", e, m.floor(e.name))
	}
	return notPromised
}

// judgeGoingDown applies the rules against downgrades to e, the newest version of its
// package, which is not exempt.
func (m *model) judgeGoingDown(e entry) judgement {
	last, _ := newestOf(e.name, m.repository.entries())
	floor := m.floor(e.name)
	returnsToReplaced := e.version == floor && e.version < last.version && m.repository.hasLeft(e)
	if e.version >= floor && !returnsToReplaced {
		return allowed
	}
	if e == last && m.hasHonestExemption(subject{file: e.file}) {
		return allowed // the admins have rolled back to it
	}
	isBelowLast := e.version < last.version && m.isCovered(last) && !m.isPerhapsDropped(last)
	if !isBelowLast && m.isPerhapsRolledBack(e) {
		return notPromised
	}
	if returnsToReplaced {
		return refusal("%v was replaced", e)
	}
	return refusal("%v is below version %d", e, floor)
}

func (m *model) hasHonestExemption(s subject) bool {
	return slices.ContainsFunc(m.exemptions, func(x exemption) bool { return x.subject == s && !m.isVoid(x) })
}

// isPerhapsRolledBack reports whether honest admins have exempted a rebuilt file of the entry's package that is
// not above the entry. That lowers older marks, even if no index has listed the file during its exemption.
func (m *model) isPerhapsRolledBack(e entry) bool {
	return slices.ContainsFunc(rebuiltEntries(), func(lower entry) bool {
		return lower.name == e.name && lower.version <= e.version && m.isPerhapsCovered(lower) && m.hasHonestExemption(subject{file: lower.file})
	})
}

// judgeGoingUp says whether the manual promises that an entry can be the newest version. It refuses nothing.
func (m *model) judgeGoingUp(e entry) judgement {
	last, isListed := newestOf(e.name, m.repository.entries())
	// The last index may rest on a thief's rollback, so it no longer vouches for a version.
	isLastTrusted := isListed && !m.wasExemptedByThief(e.name)
	if e == last && isLastTrusted {
		return allowed
	}
	if e == last || m.hasUnknownVersion(e) {
		return notPromised
	}
	if isLastTrusted && m.isCovered(last) && m.files[last.file] == neverWithdrawn && e.version > last.version {
		return allowed
	}
	if m.repository.lostVersion[e.name] && !m.hasHonestExemption(subject{name: e.name}) {
		return notPromised
	}
	// A rebuilt version that gave way to a lower exempt file may return.
	isDisplaced := isLastTrusted && !m.isPerhapsCovered(last) && m.files[last.file] == neverWithdrawn && last.version < e.version
	if m.repository.replaced[e] && !isDisplaced {
		return notPromised
	}
	for other := range m.repository.everListed {
		if other.name == e.name && m.isPerhapsInTheWay(other, e) {
			return notPromised
		}
	}
	return allowed
}

// isPerhapsInTheWay reports whether a file that was listed at some time can keep an entry from becoming the newest version.
func (m *model) isPerhapsInTheWay(other, e entry) bool {
	if m.repository.replaced[e] {
		return other != e && other.version >= e.version // it may be the file that has replaced the entry
	}
	isDropped := m.files[other.file] == withdrawn && !slices.Contains(m.lostWithdrawals, other.file)
	return other.version > e.version && !isDropped
}

// wasExemptedByThief reports whether a stolen key has exempted any file of a package.
func (m *model) wasExemptedByThief(name string) bool {
	return slices.ContainsFunc(m.exemptions, func(x exemption) bool { return isFileOf(name, x.subject.file) && m.isVoid(x) })
}

func isFileOf(name string, f file) bool { return strings.HasPrefix(f.name, name+"_") }
