// Package reason reads the sentence in which a coordinator says why a release is in its state. It
// gives the short form for lists, and the next step for a release that ended unsigned.
//
// The sentence is all that every version of a coordinator stores and sends, so its clauses are
// recognised by their words. The tests of the dashboard give it those of real releases. Nothing here
// has a part in a decision, and a sentence that is not recognised gets general answers.
package reason

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// MaxShort is the most characters that [Short] returns.
const MaxShort = 60

// NotSigned begins the reason of a release on which the operators agreed, and that the signer did not sign.
const NotSigned = "the signer does not sign it: "

// How sentences begin.
const (
	headPublished  = "a rebuilt file differs from the published one"
	headClaimed    = "a rebuilt file differs from the one that the publisher built"
	headRefused    = "the policy does not admit this release"
	headSuite      = `suite "`
	headTaken      = "agreed, but "
	headWithdrawn  = "withdrawn: "
	headDeadline   = "the deadline of "
	headOutOfReach = "at most "
	headAttempt    = "in this attempt "
)

var (
	// failed matches the clause about operators that built nothing: what happened, and its cause.
	failed = regexp.MustCompile(`; [^;:(]+ (failed to build|timed out|could not build)(?:: ([^;(]+))?`)
	// differs matches the clause about operators that built other files.
	differs = regexp.MustCompile(`; [^;:(]+ differs?(?:$|[;,]| from )`)
	// agree matches a sentence that begins with enough operators who agree.
	agree = regexp.MustCompile(`^\d+ of \d+ operators? agrees?(?:$|;|, but)`)
)

// Short returns what matters most of a reason, as one line of at most [MaxShort] characters.
func Short(text string) string {
	line := essence(text)
	if download, ok := strings.CutPrefix(line, causeDownload+": "); ok {
		// What the server answered matters more than the end of a long name.
		if file, answer, ok := strings.Cut(download, ": "); ok {
			answer = cut(answer, MaxShort/2)
			return cut(file, MaxShort-utf8.RuneCountInString(answer)-len(": ")) + ": " + answer
		}
	}
	return cut(line, MaxShort)
}

// cut returns at most n characters of a text. The last one is an ellipsis if some are missing.
func cut(text string, n int) string {
	if line := []rune(text); len(line) > n {
		return strings.TrimRight(string(line[:n-1]), " ,:") + "…"
	}
	return text
}

func essence(text string) string {
	head, _, _ := strings.Cut(text, "; ")
	begins := func(words string) bool { return strings.HasPrefix(text, words) }
	switch {
	case begins(headPublished):
		return "differs from the published file"
	case begins(headClaimed):
		return "differs from the publisher's file"
	case begins(headRefused):
		return "the policy does not admit it"
	case begins(NotSigned):
		return "the signer does not sign it"
	case begins(headSuite):
		return "the suite does not admit the built files"
	case begins(headWithdrawn), begins(headTaken), agree.MatchString(text):
		return head
	case differs.MatchString(text):
		return "the builds differ"
	}
	switch what, cause := failure(text); {
	case cause != "":
		return cause
	case what != "":
		return what
	case begins(headDeadline):
		return "the deadline passed"
	case begins(headOutOfReach), begins(headAttempt):
		return "too few operators can agree"
	}
	return head
}

// failure returns what happened to the first operators that built nothing, and the cause if the
// reason names one. Both are empty if there are no such operators.
func failure(text string) (what, cause string) {
	m := failed.FindStringSubmatch(text)
	if m == nil {
		return "", ""
	}
	return m[1], strings.TrimSpace(m[2])
}
