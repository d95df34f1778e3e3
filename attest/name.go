package attest

import (
	"strings"
	"unicode/utf8"
)

// Limits of texts in statements, in bytes.
const (
	// MaxName is the limit for the name of a party or suite.
	MaxName = 64
	// MaxText is the limit for source names, versions and architectures.
	MaxText = 128
	// MaxReason is the limit for reasons, which are written for people.
	MaxReason = 512
)

// CheckName returns an error unless s can name a party, a suite or a back-end. Names
// consist of lower-case letters, digits, and hyphens that are not at an end, because they
// are used in NATS subjects and in paths.
func CheckName(s string) error {
	if s == "" || len(s) > MaxName {
		return malformed("name %q has %d bytes, 1 to %d allowed", clip(s), len(s), MaxName)
	}
	for i := range len(s) {
		c := s[i]
		letterOrDigit := c >= 'a' && c <= 'z' || c >= '0' && c <= '9'
		innerHyphen := c == '-' && i > 0 && i < len(s)-1
		if !letterOrDigit && !innerHyphen {
			return malformed("name %q contains characters other than lower-case letters, digits and inner hyphens", clip(s))
		}
	}
	return nil
}

// checkText accepts printable ASCII without spaces. That is enough for the versions and architectures
// of all distributions, and no such text can mislead the reader of a page or a terminal.
func checkText(what, s string) error {
	if s == "" || len(s) > MaxText {
		return malformed("%s has %d bytes, 1 to %d allowed", what, len(s), MaxText)
	}
	if !isPrintableASCII(s) {
		return malformed("%s %q contains a space or a character outside printable ASCII", what, clip(s))
	}
	return nil
}

// checkReason accepts printable text in any script.
func checkReason(s string) error {
	if len(s) > MaxReason {
		return malformed("reason has %d bytes, at most %d allowed", len(s), MaxReason)
	}
	if !isPrintable(s) {
		return malformed("reason is not UTF-8 or contains a control character")
	}
	return nil
}

// isPrintable reports whether s is UTF-8 without any character that could change how a terminal or a
// page shows the text around it.
func isPrintable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, isControl)
}

// isControl reports whether r is a control character, separates lines, changes the direction of
// writing, or is invisible. It does not use the tables of package unicode: they change between Go
// versions, and a statement that was valid once must stay valid.
func isControl(r rune) bool {
	return r < ' ' || r >= 0x7f && r < 0xa0 || r == 0x61c || r >= 0x200b && r <= 0x200f || r >= 0x2028 && r <= 0x202e ||
		r >= 0x2060 && r <= 0x206f || r == 0xfeff || r >= 0xfff9 && r <= 0xfffb
}

// isAlphanumeric reports whether r is an ASCII letter or digit.
func isAlphanumeric(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
}

// isPrintableASCII reports whether s has nothing but visible ASCII, spaces excluded.
func isPrintableASCII(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}

// clip shortens untrusted text for an error message, so that an attacker cannot fill a log line.
func clip(s string) string {
	const most = 240
	if len(s) > most {
		return strings.ToValidUTF8(s[:most], "") + "…"
	}
	return s
}

// CleanReason turns any text, such as an error message, into a valid reason: it replaces control
// characters by spaces and cuts the text at [MaxReason] bytes.
func CleanReason(s string) string {
	s = strings.Map(func(r rune) rune {
		if r == utf8.RuneError || isControl(r) {
			return ' '
		}
		return r
	}, s)
	for len(s) > MaxReason {
		_, size := utf8.DecodeLastRuneInString(s)
		s = s[:len(s)-size]
	}
	if s == "" {
		return "no reason given"
	}
	return s
}
