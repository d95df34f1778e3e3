package reason

// Older versions of reprosign send and store reasons as sentences without machine-readable
// codes. This file recognizes those sentences, so its patterns must stay as they are when a
// message is reworded. prose_test.go lists the sentences.

import (
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/diffoscope"
)

// tooFewOperators matches the refusal of an architecture, and unknownSuite the refusal of a suite.
var (
	tooFewOperators = regexp.MustCompile(` suite "[^"]*" for architecture "[^"]*", \d+ needed to agree`)
	unknownSuite    = regexp.MustCompile(`(^| )suite "[^"]*": not in the policy`)
)

// parseRefusal derives a code from the text of a refusal that a peer sent without one.
func parseRefusal(text string) bus.Code {
	switch {
	case strings.HasSuffix(text, "write the index again, with a later Date"):
		return bus.CodeLaterDate
	case strings.Contains(text, "policy is not in force"), strings.Contains(text, "contradicting policies"):
		return bus.CodeNoPolicy
	case strings.HasPrefix(text, "expired"):
		return bus.CodeExpired
	case unknownSuite.MatchString(text):
		return bus.CodeUnknownSuite
	case tooFewOperators.MatchString(text):
		return bus.CodeTooFewOperators
	case strings.Contains(text, "opening release request: signature does not verify"):
		return bus.CodeWrongKey
	}
	return bus.CodeOther
}

// relayPrefix matches the prefix that a coordinator adds when it relays a refusal from the
// signer.
var relayPrefix = regexp.MustCompile(`^(asking [^:]+: )+`)

// TrimRelayPrefix removes the leading "asking ...: " clauses from a relayed refusal, which
// leaves its cause.
func TrimRelayPrefix(reason string) string { return relayPrefix.ReplaceAllString(reason, "") }

// noCause matches the sentences that only state which files differ or are missing.
var noCause = regexp.MustCompile(`(^|: )(There are differences in |The comparison does not show )|^\S+ was not built by `)

// NamesCause reports whether a sentence about differences says why the files differ.
func NamesCause(sentence string) bool { return !noCause.MatchString(sentence) }

// CauseLabel returns the label that a command prints before a sentence about differences.
func CauseLabel(sentence string) string {
	if NamesCause(sentence) {
		return "likely cause"
	}
	return "comparison"
}

// DateDiffers reports whether the likely cause of the differences is a date.
func DateDiffers(d *bus.Differences) bool {
	if d.CauseCode != "" {
		return diffoscope.Kind(d.CauseCode) == diffoscope.Date
	}
	// Without a code, find the comparison from which the cause was taken.
	for _, f := range d.Files {
		for _, c := range f.Comparisons {
			if c.Cause != "" && strings.Contains(d.Cause, c.Cause) {
				return strings.HasPrefix(c.Cause, "A date") || strings.HasPrefix(c.Cause, "Only a date")
			}
		}
	}
	return false
}

var (
	// kindsByPrefix maps the first words of a release's reason to its kind.
	kindsByPrefix = map[string]policy.ReasonKind{
		"a rebuilt file differs from the published one":                policy.ReasonPublishedDiffers,
		"a rebuilt file differs from the one that the publisher built": policy.ReasonClaimDiffers,

		"the policy does not admit this release": policy.ReasonNotAdmitted,
		"the signer does not sign it: ":          policy.ReasonSignerRefuses,
		`suite "`:                                policy.ReasonSuiteRefuses,
		"agreed, but ":                           policy.ReasonFileBlocked,
		"the deadline of ":                       policy.ReasonDeadline,
		"at most ":                               policy.ReasonOutOfReach,
		"in this attempt ":                       policy.ReasonAttemptFailed,
		"after the restore it waits until ":      policy.ReasonPaused,
	}
	outcomes = map[string]attest.Outcome{"failed to build": attest.BuildFailed, "timed out": attest.TimedOut, "could not build": attest.InfraError}

	// failed matches the clause about operators that built nothing, and captures the
	// outcome and its cause.
	failed = regexp.MustCompile(`; [^;:(]+ (failed to build|timed out|could not build)(?:: ([^;(]+))?`)
	// differs matches the clause about operators that built other files.
	differs = regexp.MustCompile(`; [^;:(]+ differs?(?:$|[;,]| from )`)
	// agree matches a sentence that begins with enough operators who agree.
	agree = regexp.MustCompile(`^\d+ of \d+ operators? agrees?(?:$|;|, but)`)
)

// parseReason fills in code from text, for a release's reason that arrived without a kind.
func parseReason(text string, code policy.ReasonCode) policy.ReasonCode {
	for words, kind := range kindsByPrefix {
		if strings.HasPrefix(text, words) {
			code.Kind = kind
		}
	}
	if agree.MatchString(text) {
		code.Kind = policy.ReasonEnoughAgree
	}
	code.Differ = differs.MatchString(text)
	code.Abandoned = code.Abandoned || strings.Contains(text, "; no further attempt: ")
	if m := failed.FindStringSubmatch(text); m != nil {
		code.Failure = outcomes[m[1]]
		code.Detail = strings.TrimSpace(m[2])
	}
	switch {
	case code.Detail == "source or files are not what the request says":
		code.Cause = attest.CauseContradiction
	case strings.HasPrefix(code.Detail, "a client would take a built file for"):
		code.Cause = attest.CauseLookalike
	case strings.HasPrefix(code.Detail, "a download failed: "):
		code.Detail, code.Download, _ = strings.Cut(code.Detail, ": ")
	}
	return code
}

// withdrawnFile matches the reason of a release that has built a withdrawn file.
var withdrawnFile = regexp.MustCompile(`^agreed, but the file (\S+) was withdrawn by `)

// parseWithdrawnFile returns the name of the withdrawn file that a reason names, or "".
func parseWithdrawnFile(text string) string {
	m := withdrawnFile.FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	return m[1]
}

// saysUnclaimed reports whether a reason says that the publisher's claim (the digests of
// its own build) lacks built files.
func saysUnclaimed(text string) bool {
	return strings.Contains(text, "every built file must be claimed")
}

// NamesDeadline reports whether a release's reason contains "until". That is taken to mean
// that it states the deadline, so that a command need not repeat it.
func NamesDeadline(text string) bool { return strings.Contains(text, " until ") }

// isGone reports whether download, the description of a failed download, ends with HTTP
// status 404 or 410. The text comes from a signed report, which has no code for this case
// in any version.
func isGone(download string) bool {
	return strings.HasSuffix(download, ": HTTP status 404") || strings.HasSuffix(download, ": HTTP status 410")
}

// moved matches the start of the file that blocks an installation's services after it has
// moved to another machine. In all versions the file contains only a sentence, and no code.
var moved = regexp.MustCompile(`^this installation has moved \(ticket ([^)]*)\)`)

// MoveTicket returns the ticket, which identifies a move, if blocked reports that the
// installation has moved. It returns "" for any other error, and for nil.
func MoveTicket(blocked error) string {
	if blocked == nil {
		return ""
	}
	m := moved.FindStringSubmatch(blocked.Error())
	if m == nil {
		return ""
	}
	return m[1]
}
