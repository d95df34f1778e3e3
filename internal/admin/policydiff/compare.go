// Package policydiff describes the differences between two policies for the admins who sign
// the later one. It also defines [JoinRequest], whose checksum is shown with the
// differences.
//
// The members (fields) of a policy are found by reflection, so new members are compared
// too. A change of a member counts as loosening, and is listed first, unless a rule in this
// package classifies it otherwise.
package policydiff

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Change is one difference between two policies.
type Change struct {
	// Loosens is set if the change may permit something, or trust somebody, that the
	// earlier policy did not.
	Loosens bool `json:"loosens"`
	// Text describes the change with the member's YAML name, such as "suite stable, index
	// main: rule changes from all to report".
	Text string `json:"text"`
	// Details lists the members of a new item, and checksums that an admin should confirm
	// with a key's holder.
	Details []string `json:"details,omitzero"`
}

// Compare returns every difference between two policies, the loosening ones first.
func Compare(before, after *policy.Policy) []Change {
	c := comparison{before: before, after: after}
	return c.comparePolicies()
}

// Summarize is like [Compare], for output that already shows both serials. It omits the
// routine changes that come with every policy, such as the serial and the time of issue. A
// changed expiry date is still reported, as the last change.
func Summarize(before, after *policy.Policy, now attest.Time) []Change {
	c := comparison{before: before, after: after}
	c.omit = func(e edit) bool { return e.isRoutine(now) }
	changes := c.comparePolicies()
	if before.Expires != after.Expires {
		changes = append(changes, Change{Text: fmt.Sprintf("expires changes from %v to %v", before.Expires, after.Expires)})
	}
	return changes
}

// CompareIndex is [Compare] for the rules of one index.
func CompareIndex(before, after policy.Index) []Change {
	var c comparison
	c.compareMembers("", reflect.ValueOf(before), reflect.ValueOf(after))
	return c.sorted()
}

// comparison collects the changes between two policies.
type comparison struct {
	before, after *policy.Policy
	omit          func(edit) bool // selects edits to leave out; may be nil
	changes       []Change
}

// comparePolicies returns the changes from c.before to c.after, the loosening ones first.
func (c *comparison) comparePolicies() []Change {
	c.compareMembers("", reflect.ValueOf(*c.before), reflect.ValueOf(*c.after))
	c.compareOperators()
	c.compareApprovals()
	if was, is := c.before.Format(), c.after.Format(); was != is {
		c.changes = append(c.changes, Change{Text: fmt.Sprintf("format changes from %d to %d, which all programs must support", was, is)})
	}
	return c.sorted()
}

func (c *comparison) sorted() []Change {
	var looser, others []Change
	for _, change := range c.changes {
		if change.Loosens {
			looser = append(looser, change)
		} else {
			others = append(others, change)
		}
	}
	return append(looser, others...)
}

// add records a change unless c.omit selects it. place locates the change in the policy,
// such as "suite stable".
func (c *comparison) add(place string, e edit, text string, details ...string) {
	if c.omit != nil && c.omit(e) {
		return
	}
	c.changes = append(c.changes, Change{Loosens: e.loosens(), Text: qualify(place, ": ", text), Details: details})
}

// compareMembers records the differences between two structs of the same type, recursively.
func (c *comparison) compareMembers(place string, before, after reflect.Value) {
	for m := range membersOf(before.Type()) {
		e := edit{member: m, before: m.of(before), after: m.of(after), earlier: c.before, later: c.after}
		switch {
		case isGroup(m.Type):
			c.compareMembers(qualify(place, ", ", m.name()), e.before, e.after)
		case m.Type.Kind() == reflect.Slice:
			c.compareList(place, e)
		case text(e.before) != text(e.after):
			c.add(place, e, e.fromTo(), c.checksumsForKeyChange(after, m)...)
		}
	}
}

// compareList records the differences between the two lists of e, including a change of
// order. Items are matched by name.
func (c *comparison) compareList(place string, e edit) {
	before := names(e.before)
	after := names(e.after)
	gained := without(after, before)
	lost := without(before, after)
	if e.member.hasItems() {
		c.compareItems(place, e, before, after)
	} else {
		c.compareValues(place, e, gained, lost)
	}
	// Compare the order of the items that are in both lists.
	if !slices.Equal(without(before, lost), without(after, gained)) {
		c.add(place, e.withKind(reordered), fmt.Sprintf("%s now has the order %s", e.member.name(), strings.Join(after, ", ")))
	}
}

// compareValues records the values that a list of plain values gains and loses.
func (c *comparison) compareValues(place string, e edit, gained, lost []string) {
	for _, step := range []struct {
		kind  kind
		verb  string
		words []string
	}{{added, "gains", gained}, {removed, "loses", lost}} {
		switch {
		case len(step.words) == 0:
		case e.before.Len() == 0 || e.after.Len() == 0: // an empty list stands for a default, so show both values
			c.add(place, e.withKind(step.kind), e.fromTo())
		default:
			c.add(place, e.withKind(step.kind), e.member.name()+" "+step.verb+" "+strings.Join(step.words, ", "))
		}
	}
}

// compareItems records the added, changed and removed items of a list of structs, such as
// suites or admins' keys. before and after hold the items' names.
func (c *comparison) compareItems(place string, e edit, before, after []string) {
	for i, name := range after {
		label := e.member.item() + " " + name
		item := e.after.Index(i)
		j := slices.Index(before, name)
		switch {
		case j < 0:
			c.add(place, e.withKind(added), label+" is new", append(describe(item), c.joinChecksums(item)...)...)
		case isGroup(item.Type()):
			c.compareMembers(qualify(place, ", ", label), e.before.Index(j), item)
		case text(e.before.Index(j)) != text(item):
			c.add(place, e, fmt.Sprintf("%s changes from %s to %s", label, text(e.before.Index(j)), text(item)))
		}
	}
	for _, name := range without(before, after) {
		c.add(place, e.withKind(removed), e.member.item()+" "+name+" is removed")
	}
}

// describe returns lines that show the members of a new item, except those that the policy
// omits.
func describe(v reflect.Value) (lines []string) {
	if !isGroup(v.Type()) {
		return []string{text(v)}
	}
	for m := range membersOf(v.Type()) {
		value := m.of(v)
		switch {
		case m.isOmitted(value):
		case m.hasItems():
			for i, name := range names(value) {
				lines = append(lines, m.item()+" "+name+": "+strings.Join(describe(value.Index(i)), "; "))
			}
		case isGroup(m.Type):
			lines = append(lines, m.name()+": "+strings.Join(describe(value), "; "))
		default:
			lines = append(lines, m.name()+": "+text(value))
		}
	}
	return lines
}

// names returns a unique name for each item of list. A repeated name gets a number as a
// suffix.
func names(list reflect.Value) []string {
	all := make([]string, list.Len())
	seen := map[string]int{}
	for i := range all {
		name := nameOf(list.Index(i), i)
		seen[name]++
		if seen[name] > 1 {
			name = fmt.Sprintf("%s (%d)", name, seen[name])
		}
		all[i] = name
	}
	return all
}

// nameOf returns the name of the item at index at of a list. An item without a name is
// called by its position, starting at 1.
func nameOf(item reflect.Value, at int) string {
	switch v := item.Interface().(type) {
	case attest.VerifierKey:
		return v.Name()
	case policy.ApprovalRule:
		return string(v.Kind) + "s"
	case policy.TagRule:
		return v.Source
	case policy.TagKey:
		return cmp.Or(v.Fingerprint(), v.String())
	case policy.Certificate:
		return strings.TrimSpace(fmt.Sprintf("%s for %s %s", v.Fingerprint, v.Use, v.Index))
	}
	if !isGroup(item.Type()) {
		return text(item)
	}
	for _, member := range []string{"Name", "Key"} {
		if v := item.FieldByName(member); v.IsValid() {
			return nameOf(v, at)
		}
	}
	return fmt.Sprint(at + 1)
}

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(others, s) })
}

// qualify prefixes text with place and separator, unless place is empty.
func qualify(place, separator, text string) string {
	if place == "" {
		return text
	}
	return place + separator + text
}

// compareApprovals records changes in who can approve signing without a rebuild. It
// compares the eligible keys, because they can change while the rule stays the same: the
// rule may refer to all admins, or a name in it may get a new key.
func (c *comparison) compareApprovals() {
	for i := range c.after.Suites {
		s := &c.after.Suites[i]
		for _, rule := range s.Approvals {
			eligible, _ := c.after.Eligible(s.Name, rule.Kind) // cannot fail: the policy has this suite and rule
			text := fmt.Sprintf("suite %s: a %s is signed without a rebuild when %s approve", s.Name, rule.Kind, quorum(eligible))
			eligibleBefore, err := c.before.Eligible(s.Name, rule.Kind)
			gained := slices.DeleteFunc(slices.Clone(eligible.Keys), func(k attest.VerifierKey) bool {
				return slices.ContainsFunc(eligibleBefore.Keys, func(old attest.VerifierKey) bool { return old.String() == k.String() })
			})
			switch {
			case err != nil: // the rule is new
			// The keys and the threshold are unchanged.
			case len(gained) == 0 && len(eligible.Keys) == len(eligibleBefore.Keys) && eligible.Threshold == eligibleBefore.Threshold:
				continue
			// The names and the threshold are unchanged, but some names have other keys.
			case quorum(eligible) == quorum(eligibleBefore):
				text += ", with new keys of " + words.Names(gained)
			default:
				text += ", instead of " + quorum(eligibleBefore)
			}
			c.changes = append(c.changes, Change{Loosens: len(gained) > 0 || eligible.Threshold < eligibleBefore.Threshold, Text: text})
		}
	}
}

func quorum(group policy.Admins) string {
	return fmt.Sprintf("%d of %s", group.Threshold, words.Names(group.Keys))
}
