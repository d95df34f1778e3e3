package reason

// This file reads the sentences that have no machine-readable code, because they are stored
// or signed without one. Its patterns must keep matching the stored sentences when a message
// is reworded.

import (
	"regexp"
	"strings"
)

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
