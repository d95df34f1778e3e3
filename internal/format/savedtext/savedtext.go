// Package savedtext turns the bytes of a file that a person has saved into text, and says
// what is wrong with saved JSON.
//
// Never convert a file whose bytes are hashed or signed, such as a source, a package or an
// index.
package savedtext

import (
	"bytes"
	"fmt"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns a copy of saved without a leading byte-order mark. If the mark is that of
// UTF-16, which Windows PowerShell writes, the copy is converted to UTF-8. Nothing else is
// changed, so Decode also suits files that may be binary, such as keys.
func Decode(saved []byte) []byte {
	// The decoder never fails: it replaces invalid UTF-16 with U+FFFD.
	text, _, _ := transform.Bytes(decoder(), saved)
	return text
}

// NewReader is like [Decode], but for a stream.
func NewReader(saved io.Reader) io.Reader { return transform.NewReader(saved, decoder()) }

// decoder passes input without a mark through Nop, because the UTF-8 decoder would change
// binary data.
func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// Normalize is like [Decode], but also replaces each CRLF with a line feed. It returns an
// error if a character remains that programs read in different ways: a NUL, a carriage
// return, or a byte-order mark at the start of a later line. It also refuses a Markdown
// code fence around the text, which would become part of a passphrase. The error never quotes
// the text.
//
// Bytes that are not UTF-8, which may occur in a comment, are kept.
func Normalize(saved []byte) ([]byte, error) {
	text := bytes.ReplaceAll(Decode(saved), []byte("\r\n"), []byte("\n"))
	if line := lineOf(text, "\x00"); line > 0 {
		return nil, fmt.Errorf("it is not UTF-8 text: line %d has a NUL byte, as in a binary file or in UTF-16 without a byte-order mark; save it as UTF-8", line)
	}
	if line := lineOf(text, "\r"); line > 0 {
		return nil, fmt.Errorf("line %d has a carriage return without a line feed; save the file with LF or CRLF line ends", line)
	}
	if line := lineOf(text, "\n\ufeff"); line > 0 {
		return nil, fmt.Errorf("line %d begins with a byte-order mark, as in files that were joined; remove the mark", line+1)
	}
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("```")) && bytes.HasSuffix(bytes.TrimSpace(text), []byte("\n```")) {
		return nil, fmt.Errorf("line %d has a Markdown code fence: remove it, and the one at the end", lineOf(text, "```"))
	}
	return text, nil
}

// slips are the usual results of copying text from a web page or a chat. They are not
// repaired, because each may also be part of a value.
var slips = []struct{ text, hint string }{
	{"\u00a0", "a no-break space, perhaps from a web page: replace it by a plain space"},
	{"“", curlyQuotes},
	{"”", curlyQuotes},
	{"‘", curlyQuotes},
	{"’", curlyQuotes},
	{"```", "a Markdown code fence: remove it"},
}

const curlyQuotes = "curly quotes, perhaps from a word processor: replace them by straight quotes"

// Explain adds a hint to err, a parser's error for the file content saved, if a line that is
// not a comment has a no-break space, curly quotes or a code fence. It returns nil if err is nil.
func Explain(err error, saved []byte) error {
	if err == nil {
		return nil
	}
	for i, line := range bytes.Split(Decode(saved), []byte("\n")) {
		line, _, _ = bytes.Cut(line, []byte("#"))
		for _, slip := range slips {
			if bytes.Contains(line, []byte(slip.text)) {
				return fmt.Errorf("%w; line %d has %s", err, i+1, slip.hint)
			}
		}
	}
	return err
}

// lineOf returns the number of the line in which s first begins, or 0 if text lacks s.
func lineOf(text []byte, s string) int {
	before, _, found := bytes.Cut(text, []byte(s))
	if !found {
		return 0
	}
	return 1 + bytes.Count(before, []byte("\n"))
}
