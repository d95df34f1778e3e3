package coordinator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// This file determines which parties disagree when the builds of a release are not equal.
// The coordinator stores the result, and commands, pages and webhooks show the stored text.
//
// The result does not depend on the order or time of the votes, and does not influence any
// decision.

// likelyCauses lists the reasons why a single machine builds different files from a
// reproducible source.
const likelyCauses = "either it has another toolchain, or it is compromised"

// Diagnose returns the diagnosis of c. It groups the parties by the files that they built, with
// the largest group first. It returns the zero Diagnosis if no builds differ.
func Diagnose(c policy.Case) bus.Diagnosis {
	b := buildsOf(c)
	switch {
	case len(b.groups) < 2:
		return bus.Diagnosis{}
	case b.publisherIsOutvoted():
		return bus.Diagnosis{Kind: bus.PublisherDiffers, Text: b.describePublisher()}
	case b.oneOperatorIsOutvoted():
		return bus.Diagnosis{Kind: bus.RebuilderDiffers, Text: b.describeOperator()}
	case b.groups[0].size() > 1:
		return bus.Diagnosis{Kind: bus.SplitBuilds, Text: b.describeSplit()}
	case b.areTooFew():
		return bus.Diagnosis{Kind: bus.TooFewBuilds, Text: b.describeTooFew(), Pending: len(b.unanswered) > 0}
	}
	return bus.Diagnosis{Kind: bus.NotReproducible, Text: b.describeAll()}
}

// publisherIsAlone reports whether the publisher forms a group of its own, because every
// operator's build contradicts its claim (the digests of the publisher's own build).
func (b builds) publisherIsAlone() bool {
	return slices.ContainsFunc(b.groups, func(g group) bool { return len(g.operators) == 0 })
}

// publisherIsOutvoted reports whether no operator confirms the claim, and the largest group
// has at least two operators and more than all other groups together. A majority suffices,
// so that a single faulty rebuilder cannot hide that the publisher differs.
func (b builds) publisherIsOutvoted() bool {
	agreeing := len(b.groups[0].operators)
	return b.publisherIsAlone() && agreeing > 1 && agreeing > len(operatorsOf(b.groups[1:]))
}

// oneOperatorIsOutvoted reports whether all builds except one operator's are equal, and
// come from at least two other parties.
func (b builds) oneOperatorIsOutvoted() bool {
	others := b.groups[1:]
	dissenters := operatorsOf(others)
	if len(dissenters) != 1 || slices.ContainsFunc(others, func(g group) bool { return g.publisher }) {
		return false
	}
	return b.groups[0].without(dissenters[0]).size() > 1
}

// areTooFew reports whether the builds, which must all differ from each other, are too few
// to rule out a faulty machine. That is the case if there is only one rebuild, or if the
// operators without a result could still form a majority with one of the existing rebuilds.
func (b builds) areTooFew() bool {
	rebuilds := len(b.groups)
	if b.publisherIsAlone() {
		rebuilds--
	}
	// One rebuild plus all missing results would outnumber the other rebuilds.
	return rebuilds == 1 || 1+len(b.unanswered) > rebuilds-1
}

func (b builds) describePublisher() string {
	text := "The rebuilders of " + words.And(b.groups[0].operators) + " built the same files"
	dissenters := operatorsOf(b.groups[1:])
	// Published files can be old, and rebuilders that build on the same day would embed the
	// same date. So in that case their agreement does not prove that the source is
	// reproducible.
	if len(dissenters) == 0 && !b.published {
		text += ", so the source is reproducible"
	}
	if b.published {
		text += ". The machine that made the published files built something else: either the build depends on its date or toolchain, or it is compromised."
	} else {
		text += ". The publisher's machine built something else: " + likelyCauses + "."
	}
	if len(dissenters) > 0 {
		text += " Other files also came from " + words.And(dissenters) + "."
	}
	return text
}

func (b builds) describeOperator() string {
	dissenter := operatorsOf(b.groups[1:])[0]
	others := b.groups[0].without(dissenter).parties()
	return fmt.Sprintf("The rebuilder of %s differs from all others, because %s built the same files. Its machine built something else: %s.",
		dissenter, words.And(others), likelyCauses)
}

func (b builds) describeSplit() string {
	var groups []string
	for _, g := range b.groups {
		groups = append(groups, words.And(g.parties()))
	}
	return fmt.Sprintf("No single party differs, because there are %d different results (%s). "+
		"Either the build depends on something that differs between these machines, or several machines are compromised.",
		len(groups), strings.Join(groups, "; "))
}

func (b builds) describeTooFew() string {
	text := fmt.Sprintf("The builds of %s differ, and they are too few to tell which is wrong.", words.And(b.parties()))
	// It is common for a single rebuild to differ from an old package, and no reason for
	// suspicion.
	if !b.published {
		text += " The build may vary, or one of these machines has another toolchain or is compromised."
	}
	if len(b.unanswered) > 0 {
		text += " There is no answer yet from " + words.And(b.unanswered) + "."
	}
	return text
}

func (b builds) describeAll() string {
	if len(b.groups) == 2 {
		return fmt.Sprintf("The two builds of %s differ, so the build is not reproducible, "+
			"unless one of the machines has another toolchain or is compromised.", words.And(b.parties()))
	}
	return fmt.Sprintf("The builds of %s all differ, so the build is not reproducible.", words.And(b.parties()))
}
