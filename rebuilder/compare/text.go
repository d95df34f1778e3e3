package compare

import (
	"bytes"
	"unicode"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/diffoscope"
)

// reportText returns what diffoscope printed as a text that is safe to show, after a sentence
// about how it ended. It has at least one byte and at most [bus.MaxComparison].
func reportText(note string, printed []byte, cut bool) []byte {
	text := printed
	if len(printed) == 0 && note == "" {
		note = "diffoscope printed nothing."
	}
	if note != "" {
		text = append([]byte(note+"\n"), printed...)
	}
	text = clean(text)
	if room := bus.MaxComparison - len(diffoscope.CutNote); cut || len(text) > room {
		text = text[:min(len(text), room)]
		text = text[:bytes.LastIndexByte(text, '\n')+1] // at the end of a line
		return append(text, diffoscope.CutNote...)
	}
	return text
}

// clean replaces what a terminal or a reader could be misled by: control characters, marks
// that turn the direction of writing, and what is no UTF-8. The text never grows.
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
