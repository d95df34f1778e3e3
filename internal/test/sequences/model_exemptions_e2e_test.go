//go:build e2e

package sequences_test

import (
	"fmt"
	"slices"
)

// This part of the model follows "Exemptions" in docs/guides/repositories.md, and its details in
// docs/reference/repositories.md. The index has exempt_names and keep_exempted.

// subject is what an exemption names: either a file, or a package with all its versions.
type subject struct {
	file file
	name string
}

func (s subject) String() string {
	if s.name != "" {
		return "the name " + s.name
	}
	return fmt.Sprint("the file ", s.file)
}

// exemption is signed by the first admin, whose key is never stolen, and by one other admin.
type exemption struct {
	subject   subject
	secondKey key
	adminKeys [admins]key // that the policy had then
	isShort   bool        // it runs out when time passes; a long exemption outlasts the test
	hasRunOut bool
}

func (m *model) exempt(s step) {
	x := exemption{subject: s.subject, secondKey: m.adminKeys[s.admin], adminKeys: m.adminKeys, isShort: s.isShort}
	m.exemptions = append(m.exemptions, x)
}

func (m *model) endShortExemptions() {
	for i, x := range m.exemptions {
		m.exemptions[i].hasRunOut = x.isShort
	}
}

// keepExemptionsEnded keeps the exemptions of a restored backup from lasting again, because no restore turns back the clock.
func (m *model) keepExemptionsEnded(beforeRestore []exemption) {
	for i := range m.exemptions {
		m.exemptions[i].hasRunOut = beforeRestore[i].hasRunOut
	}
}

// isVoid reports whether a stolen key has exempted the same subject, and was declared stolen only after
// this exemption. That includes the thief's own exemption, and an exemption that shortens or renews it.
func (m *model) isVoid(x exemption) bool { return m.precedesTheftOf(x.subject, x) }

// precedesTheftOf reports whether a stolen key has exempted a subject, and was declared stolen only after an exemption.
func (m *model) precedesTheftOf(s subject, x exemption) bool {
	return slices.ContainsFunc(m.exemptions, func(thiefs exemption) bool {
		k := thiefs.secondKey
		return thiefs.subject == s && m.stolen[k] && x.adminKeys[k.party].generation <= k.generation
	})
}

// judgeMixedExemptions judges an entry whose file and name have both been exempted. If a thief has
// exempted either of them, the other exemption must not keep the file.
func (m *model) judgeMixedExemptions(e entry) judgement {
	name := subject{name: e.name}
	number, lasts := m.lastingExemption(subject{file: e.file})
	if m.isCovered(e) || !m.wasEverExempt(subject{file: e.file}) {
		return allowed
	}
	ofFile := m.exemptions[number]
	hasThiefsName := m.precedesTheftOf(name, ofFile)
	hasThiefsFile := slices.ContainsFunc(m.exemptions, func(x exemption) bool { return x.subject == ofFile.subject && m.isVoid(x) })
	if !hasThiefsName && (lasts || !hasThiefsFile) {
		return allowed
	}
	isNameExemptedAgain := slices.ContainsFunc(m.exemptions, func(x exemption) bool { return x.subject == name && !m.isVoid(x) })
	mustLeave := m.isVoid(ofFile) || hasThiefsName && !isNameExemptedAgain
	if mustLeave && !m.perhapsDecided[e.file] {
		return refusal("a stolen key has exempted %v or its name", e)
	}
	return notPromised
}

// lastingExemption returns the index in m.exemptions of the newest exemption for s, and
// whether it is currently valid. Older exemptions do not count.
func (m *model) lastingExemption(s subject) (number int, isExempt bool) {
	for number, x := range slices.Backward(m.exemptions) {
		if x.subject == s {
			return number, !x.hasRunOut && !m.isVoid(x)
		}
	}
	return 0, false
}

func (m *model) isExempt(s subject) bool {
	_, isExempt := m.lastingExemption(s)
	return isExempt
}

func (m *model) wasEverExempt(s subject) bool {
	return slices.ContainsFunc(m.exemptions, func(x exemption) bool { return x.subject == s })
}

// oldestExemptionFor returns the number of the oldest exemption that can let an entry in, now or later.
func (m *model) oldestExemptionFor(e entry) int {
	oldest := len(m.exemptions)
	for _, s := range e.subjects() {
		if number, isExempt := m.lastingExemption(s); isExempt {
			oldest = min(oldest, number)
		}
	}
	return oldest
}

// exemptionsOf returns the exemptions that a listed entry has had since it entered the index.
func (m *model) exemptionsOf(e entry) []exemption {
	since := slices.Clone(m.exemptions[m.repository.listed[e]:])
	return slices.DeleteFunc(since, func(x exemption) bool { return !slices.Contains(e.subjects(), x.subject) })
}

// judgeKeeping judges whether e may stay in the index although it has no current exemption.
func (m *model) judgeKeeping(e entry) judgement {
	if !m.repository.lists(e) {
		return refusal("%v is neither covered nor exempt, and the last index did not list it", e)
	}
	exemptions := m.exemptionsOf(e)
	if len(exemptions) == 0 { // a decision that was never signed has let it in
		return notPromised
	}
	if !slices.ContainsFunc(exemptions, func(x exemption) bool { return !m.isVoid(x) }) {
		return refusal("a stolen key has exempted %v", e)
	}
	// The log does not show which of several exemptions a file has needed.
	if slices.ContainsFunc(m.exemptions, func(x exemption) bool { return slices.Contains(e.subjects(), x.subject) && m.isVoid(x) }) {
		return notPromised
	}
	return allowed
}
