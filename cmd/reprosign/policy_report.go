package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/words"
)

// explainChanges writes to w how the policy after differs from before. If everyField is
// true, it also lists the routine changes that come with each policy, such as the serial
// and the dates.
func (a *app) explainChanges(w io.Writer, before, after policy.Policy, everyField bool) {
	changes := policydiff.Summarize(&before, &after, attest.At(time.Now()))
	if everyField {
		changes = policydiff.Compare(&before, &after)
	}
	fmt.Fprintf(w, "Policy %d changes this from policy %d:\n", after.Serial, before.Serial)
	for _, c := range changes {
		mark := ""
		if c.Loosens {
			mark = a.Paint(w, "LOOSER") + " "
		}
		fmt.Fprintf(w, "  %s%s\n", mark, words.Plain(c.Text))
		for _, detail := range c.Details {
			fmt.Fprintf(w, "      %s\n", words.Plain(detail))
		}
	}
	for _, warning := range policyedit.ChangeWarnings(before, after) {
		a.Warnf("%s", warning)
	}
	switch {
	case before.Insecure && after.Insecure:
		fmt.Fprintf(w, "The policy keeps the mark insecure: %v.\n", policy.LevelOf(&after))
		if after.Admins.Threshold == 1 && len(after.Admins.Keys) == 2 {
			a.Hintf("--admin-threshold 2 requires both admins; if one of them then loses the key, the policy cannot be renewed")
		}
	case before.Insecure:
		fmt.Fprintln(w, "Once this policy is in force, the mark insecure is gone.")
	case after.Insecure:
		a.Warnf("the policy becomes insecure, and all results under it say so: %v", policy.LevelOf(&after))
	}
}

// explainPolicy shows a policy in sentences.
func explainPolicy(w io.Writer, p policy.Policy) {
	for _, sentence := range p.Sentences() {
		fmt.Fprintln(w, words.Plain(sentence))
	}
}

// hintPrevious suggests passing the previous policy with flag to see what p changes, unless
// p is the first policy.
func (a *app) hintPrevious(p policy.Policy, flag string) {
	if p.Serial > 1 {
		a.Hintf("to see what policy %d changes, name the policy before it with %s", p.Serial, flag)
	}
}

func (a *app) warnSignedAlready(admin string) { a.Warnf("%s has signed already", admin) }

// missingSignatures returns lines that say whose signatures draft still needs. A policy needs
// enough signatures from two groups: its own admins, and the admins of before, the previous
// policy, which may be nil. Each group that lacks signatures gets a line, unless it would
// repeat the other group's line.
func missingSignatures(draft policyedit.Draft, before *policyedit.Draft) (lines []string) {
	var replaced []string
	var lastListed policyedit.Tally
	if before != nil {
		replaced = replacedAdmins(before.Admins, draft.Admins)
	}
	// add appends the line for one group of admins. An admin whose key is replaced has
	// another key in each group, so oldOrNew says which of them must sign.
	add := func(admins policy.Admins, whose, oldOrNew string) {
		tally := policyedit.Count(admins, draft.Envelope)
		if tally.Missing == 0 {
			return
		}
		for i, name := range tally.Pending {
			if slices.Contains(replaced, name) {
				tally.Pending[i] += " (with the " + oldOrNew + " key)"
			}
		}
		// The admins usually stay the same, and one signature then counts for both groups.
		if lastListed.Missing == tally.Missing && slices.Equal(lastListed.Pending, tally.Pending) {
			return
		}
		lastListed = tally
		lines = append(lines, fmt.Sprintf("%s from %s: %s", words.Count(tally.Missing, "more signature"), whose, strings.Join(tally.Pending, ", ")))
	}
	add(draft.Admins, "its own admins", "new")
	if before != nil {
		add(before.Admins, "the admins of the previous policy", "old")
	}
	return lines
}

// replacedAdmins returns the names of the admins who stay, but with another key.
func replacedAdmins(before, after policy.Admins) (names []string) {
	for _, old := range before.Keys {
		for _, key := range after.Keys {
			if key.Name() == old.Name() && key.Fingerprint() != old.Fingerprint() {
				names = append(names, key.Name())
			}
		}
	}
	return names
}
