package compare

import (
	"bytes"
	"unicode"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/builddiff"
)

// reportText returns the report of a comparison: note, followed by printed, which is
// diffoscope's output, sanitized for display. truncated indicates that printed is already
// incomplete. The result has at least one byte and at most [bus.MaxComparison] bytes.
func reportText(note string, printed []byte, truncated bool) []byte {
	text := printed
	if len(printed) == 0 && note == "" {
		note = "diffoscope printed nothing."
	}
	if note != "" {
		text = append([]byte(note+"\n"), printed...)
	}
	text = clean(text)
	if room := bus.MaxComparison - len(builddiff.CutNote); truncated || len(text) > room {
		text = text[:min(len(text), room)]
		text = text[:bytes.LastIndexByte(text, '\n')+1] // drop the incomplete last line
		return append(text, builddiff.CutNote...)
	}
	return text
}

// clean replaces characters that could mislead a terminal or a reader with '?': control
// characters other than newline and tab, bidirectional controls, and invalid UTF-8. The
// text never grows.
func clean(text []byte) []byte {
	return bytes.Map(func(r rune) rune {
		if r == '\n' || r == '\t' {
			return r
		}
		if r == unicode.ReplacementChar || unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) {
			return '?'
		}
		return r
	}, text)
}
