package rpmindex

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// line builds one package's line of XML in an rpm index. After the first error it ignores
// further writes, so a package whose header repeats a long directory for many files costs
// no more than [MaxLine] bytes.
type line struct {
	strings.Builder

	err error
}

// markup appends text that needs no escape.
func (l *line) markup(parts ...string) {
	for _, part := range parts {
		if l.err == nil && l.Len()+len(part) > MaxLine {
			l.err = errLongLine
		}
		if l.err != nil {
			return
		}
		_, _ = l.WriteString(part) // a strings.Builder never fails
	}
}

var errLongLine = fmt.Errorf("its entry in the index has more than %d MiB; split the package", MaxLine>>20)

func (l *line) markupf(format string, args ...any) { l.markup(fmt.Sprintf(format, args...)) }

// escaper also escapes line ends, so that each package stays on one line.
var escaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;", "\t", "&#9;", "\n", "&#10;", "\r", "&#13;")

// unescaper reverses escaper.
var unescaper = strings.NewReplacer("&amp;", "&", "&lt;", "<", "&gt;", ">", "&quot;", `"`, "&#9;", "\t", "&#10;", "\n", "&#13;", "\r")

// text appends value with escaping, and sets l.err if XML cannot represent it exactly. what
// names the value in that error.
func (l *line) text(what, value string) {
	switch {
	case l.err != nil:
	case len(value) > MaxLine:
		l.err = errLongLine
	case !utf8.ValidString(value) || strings.ContainsFunc(value, isNotInXML):
		l.err = fmt.Errorf("the %s %.200q is not UTF-8, or has a control character, so no index can state it", what, value)
	default:
		l.markup(escaper.Replace(value))
	}
}

func isNotInXML(r rune) bool {
	isControl := r < ' ' && r != '\t' && r != '\n' && r != '\r'
	return isControl || r == 0xfffe || r == 0xffff
}

// attribute appends an attribute with an escaped value. Its errors call the value a
// relation, because only the attributes of dependencies can hold arbitrary text.
func (l *line) attribute(name, value string) {
	l.markup(" ", name, `="`)
	l.text("relation", value)
	l.markup(`"`)
}

func (l *line) element(name, value string) {
	l.markup("<", name, ">")
	l.text(strings.TrimPrefix(name, "rpm:"), value)
	l.markup("</", name, ">")
}

// prose appends an element with descriptive text that only people read. It replaces the
// characters that XML cannot hold instead of failing.
func (l *line) prose(name, value string) {
	replace := func(r rune) rune {
		if isNotInXML(r) {
			return utf8.RuneError
		}
		return r // Map also writes RuneError for each byte that is not UTF-8.
	}
	// Truncating only bounds the work: a value of MaxLine bytes makes the line too long
	// anyway.
	l.element(name, strings.Map(replace, value[:min(len(value), MaxLine)]))
}
