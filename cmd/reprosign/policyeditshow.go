package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/policydiff"
)

// explainChanges shows every member in which a policy differs from the one before.
func (a *app) explainChanges(w io.Writer, before, after policy.Policy) {
	changes := policydiff.Compare(&before, &after)
	fmt.Fprintf(w, "Policy %d changes this from policy %d:\n", after.Serial, before.Serial)
	for _, c := range changes {
		mark := ""
		if c.Loosens {
			mark = a.paint(w, "LOOSER") + " "
		}
		fmt.Fprintf(w, "  %s%s\n", mark, plain(c.Text))
		for _, detail := range c.Details {
			fmt.Fprintf(w, "      %s\n", plain(detail))
		}
	}
	switch {
	case before.Insecure && after.Insecure:
		a.warn("the policy stays insecure: %s", whyInsecure(after))
	case before.Insecure:
		fmt.Fprintln(w, "The policy is not insecure any more.")
	case after.Insecure:
		a.warn("the policy becomes insecure: everything that it leads to will say so")
	}
}

// explainPolicy shows a policy in sentences.
func explainPolicy(w io.Writer, p policy.Policy) {
	for _, sentence := range p.Sentences() {
		fmt.Fprintln(w, plain(sentence))
	}
}

// whyInsecure says which rule a policy breaks.
func whyInsecure(p policy.Policy) string {
	p.Insecure = false
	if err := p.Check(); err != nil {
		// The policy itself is well-formed; only this copy is not.
		return strings.Replace(strings.TrimPrefix(err.Error(), "policy: "), attest.ErrMalformed.Error()+": ", "", 1)
	}
	return "it says so itself, but needs it no more; remove the line insecure"
}
