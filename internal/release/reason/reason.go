// Package reason interprets why a release or an index is not signed. It provides a short
// form for lists, and the next step for a release that ended unsigned.
//
// A reason consists of a sentence and a machine-readable code, and this package goes by the
// code. A missing or unknown code yields generic results. Nothing here influences the
// signer's decisions.
package reason

import (
	"strings"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// MaxShort is the maximum number of characters that [Short] returns.
const MaxShort = 60

// Short summarizes a reason in at most [MaxShort] characters.
func Short(text string, code policy.ReasonCode) string {
	return truncate(summarize(text, code), MaxShort)
}

// truncate shortens text to at most n characters. A shortened text ends with an ellipsis.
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

// summarize returns the short form of a reason before truncation. The cases are in order of
// precedence, and the default is the sentence up to its first semicolon.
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
		// Download has a form such as "hello.tar.gz: HTTP status 404".
		file, response, ok := strings.Cut(firstClause(code.Download), ": ")
		if !ok {
			return code.Detail + ": " + file
		}
		// The server's response matters more than the end of a long file name.
		response = truncate(response, MaxShort/2)
		return truncate(file, MaxShort-utf8.RuneCountInString(response)-len(": ")) + ": " + response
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

// firstClause returns text up to the first semicolon or opening parenthesis.
func firstClause(text string) string {
	if i := strings.IndexAny(text, ";("); i >= 0 {
		text = text[:i]
	}
	return strings.TrimSpace(text)
}
