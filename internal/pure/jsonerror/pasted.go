package jsonerror

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/go-json-experiment/json/jsontext"
)

// ErrDamaged means that a file was altered in transit, as opposed to being the wrong file.
var ErrDamaged = errors.New("the file is damaged")

var (
	// objectStart matches the first line that begins a JSON object. Its groups capture what
	// mail programs and shells may have added or changed: the margin with any ">", quotes
	// before the brace, and the quote that opens the first member name.
	objectStart = regexp.MustCompile(`(?m)^([ \t>]*)(["'\x60]*)\{(\\?"|[“„])\w+(?:\\?"|[”“]):\S`)
	// lineBreak matches a plain line break, and the line break of the mail encoding quoted-printable.
	lineBreak = regexp.MustCompile(`\A=?\n`)
	// objectEnd matches the end of an object that is written without spaces, either "}]} or
	// a last member such as "a":"b"}.
	objectEnd = regexp.MustCompile(`"(?:\}\]\}+|:"[^"\s]*"\}+)\s*\z`)
)

// CheckPasted returns an error that describes how a one-line JSON object, such as a
// proposed policy, was damaged by being pasted into a mail or a chat. It returns nil for
// valid JSON, and for damage that it does not recognize. The error never quotes the text,
// which may hold a secret.
//
// CheckPasted repairs nothing, because line wrapping may have replaced a space that belongs
// to a value.
func CheckPasted(text []byte) error {
	if jsontext.Value(text).IsValid() {
		return nil
	}
	damage := describeDamage(text)
	if damage == "" {
		return nil
	}
	return Damaged(damage)
}

// Damaged returns an error that wraps [ErrDamaged], includes the description damage, and
// explains how to get an intact file.
func Damaged(damage string) error {
	return fmt.Errorf("%w: %s; get it again as an attachment or a download, not as pasted text", ErrDamaged, damage)
}

// describeDamage describes how pasting has damaged text, or returns "" if it recognizes no
// damage.
func describeDamage(text []byte) string {
	start := objectStart.FindSubmatch(text)
	if start == nil {
		if !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) && objectEnd.Match(text) {
			return "the beginning of the JSON is cut off or changed"
		}
		return ""
	}
	margin, opening, nameQuote := start[1], start[2], string(start[3])
	offset := objectStart.FindIndex(text)[0]
	line := lineAt(text, offset)
	switch {
	case bytes.Contains(margin, []byte(">")):
		return fmt.Sprintf("line %d is quoted with >, as in a reply to a mail", line)
	case len(opening) > 0:
		return fmt.Sprintf("the JSON in line %d stands in quotation marks", line)
	case nameQuote != `"`:
		return fmt.Sprintf("the quotation marks in line %d are typographic or escaped", line)
	case bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")):
		return describeObject(bytes.TrimRight(text, " \t\n"))
	}
	return fmt.Sprintf("other text stands before the JSON, which begins in line %d", line)
}

// describeObject is like describeDamage for a text whose beginning is intact.
func describeObject(text []byte) string {
	decoder := jsontext.NewDecoder(bytes.NewReader(text), jsontext.AllowDuplicateNames(true))
	err := decoder.SkipValue()
	if end := int(decoder.InputOffset()); err == nil && end < len(text) {
		return fmt.Sprintf("other text follows the JSON, which ends in line %d", lineAt(text, end))
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return "the end of the JSON is cut off"
	}
	broken, ok := errors.AsType[*jsontext.SyntacticError](err)
	if ok && lineBreak.Match(text[broken.ByteOffset:]) {
		return fmt.Sprintf("line %d is wrapped, but the JSON must stay on one line", lineAt(text, int(broken.ByteOffset)))
	}
	return ""
}

func lineAt(text []byte, offset int) int { return 1 + bytes.Count(text[:offset], []byte("\n")) }
