package userfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/pure/jsonerror"
	"github.com/reprosign/reprosign/internal/pure/savedtext"
)

const (
	// MaxSpaces is how many bytes a saved JSON file may exceed its limit by, to allow for
	// indentation.
	MaxSpaces = 4 << 20
	// maxDepth and maxValues limit the nesting and the number of values in a JSON file.
	// Evidence has a depth of 8 and at most some 100,000 values. A decoded value can take a
	// thousand times as much memory as it takes in the file.
	maxDepth  = 32
	maxValues = 1 << 17
)

// ReadJSON reads the JSON file at path and returns its canonical form, which must not
// exceed limit bytes. It accepts UTF-16, other line endings and indentation, because people
// save files that way. Signed content is inside JSON strings, so canonicalization does not
// change it.
func ReadJSON(path string, limit int64) ([]byte, error) {
	data, err := ReadFile(path, limit+MaxSpaces)
	if err != nil {
		return nil, err
	}
	if data, err = CanonicalJSON(data); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("reading %s: more than %d bytes", path, limit)
	}
	return data, nil
}

// CanonicalJSON normalizes the text encoding of data and returns its canonical JSON form.
// Errors wrap [attest.ErrMalformed].
func CanonicalJSON(data []byte) ([]byte, error) {
	text, err := savedtext.Normalize(data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", attest.ErrMalformed, err)
	}
	value := jsontext.Value(bytes.TrimSpace(text))
	if err := checkComplexity(value); err != nil {
		return nil, err
	}
	if err := value.Canonicalize(); err != nil {
		return nil, explainSyntax(err, text)
	}
	return value, nil
}

// explainSyntax turns err, the decoder's error for text, into an error for the user. If
// text seems damaged by pasting into a mail or a chat, the error says so.
func explainSyntax(err error, text []byte) error {
	plain := fmt.Errorf("%w: %s", attest.ErrMalformed, attest.CleanReason(jsonerror.Plain(err).Error()))
	if errors.Is(err, io.ErrUnexpectedEOF) { // Downloads are cut off too, so the advice about pasting may not fit.
		return failure.Mark(plain, jsonerror.ErrDamaged)
	}
	if damage := jsonerror.CheckPasted(text); damage != nil {
		return failure.Mark(damage, attest.ErrMalformed)
	}
	return plain
}

// checkComplexity rejects JSON that exceeds maxDepth or maxValues. Such a file may be
// small, but would take much memory to decode.
func checkComplexity(data []byte) error {
	depth := 0
	values := 0
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '"': // skip the string, in which brackets and commas mean nothing
			for i++; i < len(data) && data[i] != '"'; i++ {
				if data[i] == '\\' {
					i++
				}
			}
		case '{', '[':
			depth++
			values++
		case ',':
			values++
		case '}', ']':
			depth--
		}
		if depth > maxDepth {
			return fmt.Errorf("%w: JSON that is nested more than %d deep", attest.ErrMalformed, maxDepth)
		}
		if values > maxValues {
			return fmt.Errorf("%w: JSON with more than %d values", attest.ErrMalformed, maxValues)
		}
	}
	return nil
}
