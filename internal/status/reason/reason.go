// Package reason interprets why a release or an index is not signed. It gives the short form for
// lists, and the next step for a release that ended unsigned.
//
// It goes by the code beside a sentence. Only prose.go reads words, where no code came. Nothing
// here has a part in the signer's decisions, and an unknown code gets general answers.
package reason

import (
	"strings"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// MaxShort is the most characters that [Short] returns.
const MaxShort = 60

// Short returns what matters most of a reason, as one line of at most [MaxShort] characters.
func Short(text string, code policy.ReasonCode) string {
	return truncate(summarize(text, OfRelease(text, code)), MaxShort)
}

// truncate returns at most n characters of a text. The last one is an ellipsis if some are missing.
func truncate(text string, n int) string {
	if line := []rune(text); len(line) > n {
		return strings.TrimRight(string(line[:n-1]), " ,:") + "…"
	}
	return text
}

var shortForms = map[policy.ReasonKind]string{
	policy.ReasonPublishedDiffers: "differs from the published file",
	policy.ReasonClaimDiffers:     "differs from the publisher's file",
	policy.ReasonNotAdmitted:      "the policy does not admit it",
	policy.ReasonSignerRefuses:    "the signer does not sign it",
	policy.ReasonSuiteRefuses:     "the suite does not admit the built files",
}

func summarize(text string, code policy.ReasonCode) string {
	head, _, _ := strings.Cut(text, "; ")
	switch {
	case shortForms[code.Kind] != "":
		return shortForms[code.Kind]
	case code.Kind == policy.ReasonFileBlocked, code.Kind == policy.ReasonEnoughAgree:
		return head
	case code.Differ:
		return "the builds differ"
	case code.Download != "":
		file, answer, ok := strings.Cut(firstClause(code.Download), ": ")
		if !ok {
			return code.Detail + ": " + file
		}
		// What the server answered matters more than the end of a long name.
		answer = truncate(answer, MaxShort/2)
		return truncate(file, MaxShort-utf8.RuneCountInString(answer)-len(": ")) + ": " + answer
	case firstClause(code.Detail) != "":
		return firstClause(code.Detail)
	case code.Failure == attest.BuildFailed:
		return "failed to build"
	case code.Failure == attest.TimedOut:
		return "timed out"
	case code.Failure != "":
		return "could not build"
	case code.Kind == policy.ReasonDeadline:
		return "the deadline passed"
	case code.Kind == policy.ReasonOutOfReach, code.Kind == policy.ReasonAttemptFailed:
		return "too few operators can agree"
	}
	return head
}

func firstClause(text string) string {
	if i := strings.IndexAny(text, ";("); i >= 0 {
		text = text[:i]
	}
	return strings.TrimSpace(text)
}
