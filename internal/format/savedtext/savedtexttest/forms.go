// Package savedtexttest encodes a text in the various ways in which editors and shells save
// it, for tests.
package savedtexttest

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// Forms returns text in each form that a parser must accept, keyed by the name of the form.
// text must end with a line feed.
func Forms(text string) map[string][]byte {
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string][]byte{
		"plain":                []byte(text),
		"byte-order mark":      []byte("\ufeff" + text),
		"CRLF":                 []byte(windows),
		"mixed line ends":      []byte(strings.Replace(text, "\n", "\r\n", 1)),
		"UTF-16 of PowerShell": PowerShell(text),
		"UTF-16 big-endian":    inUTF16(binary.BigEndian, "\ufeff"+text),
		"no final line end":    []byte(strings.TrimSuffix(text, "\n")),
		"blank lines after it": []byte(text + "\n\n"),
	}
}

// Refused returns text in each form that a parser must refuse, and the cause that its error
// must name. text must end with a line feed.
func Refused(text string) []struct{ Saved, Cause string } {
	return []struct{ Saved, Cause string }{
		{strings.ReplaceAll(text, "\n", "\r"), "line 1 has a carriage return"},
		{strings.ReplaceAll(text, "\n", "\r\r\n"), "line 1 has a carriage return"},
		{string(inUTF16(binary.LittleEndian, text)), "UTF-16 without a byte-order mark"},
		{"```text\n" + text + "\n```\n", "line 1 has a Markdown code fence"},
		{"\n\ufeff" + text, "line 2 begins with a byte-order mark"},
	}
}

// PowerShell returns a text as Windows PowerShell writes it to a file.
func PowerShell(text string) []byte {
	return inUTF16(binary.LittleEndian, "\ufeff"+strings.ReplaceAll(text, "\n", "\r\n"))
}

func inUTF16(order binary.AppendByteOrder, text string) (data []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}
