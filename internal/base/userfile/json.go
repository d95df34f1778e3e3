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
	// MaxSpaces is what indentation may add to a file of JSON, in bytes.
	MaxSpaces = 4 << 20
	// maxDepth and maxValues bound the form of a file of JSON. Evidence has a depth of 8
	// and at most some 100,000 values. In memory, each can take a thousand times as
	// much as in the file.
	maxDepth  = 32
	maxValues = 1 << 17
)

// ReadJSON reads JSON that has at most limit bytes in canonical form, and returns it in
// that form. People save such files in UTF-16, with other line ends or with indentation.
// What is signed in them is a string, so it stays as it was.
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

// CanonicalJSON returns the canonical form of JSON as people save it. Errors wrap
// [attest.ErrMalformed].
func CanonicalJSON(data []byte) ([]byte, error) {
	text := savedtext.Normalize(data)
	value := jsontext.Value(bytes.TrimSpace(text))
	if err := checkComplexity(value); err != nil {
		return nil, err
	}
	if err := value.Canonicalize(); err != nil {
		return nil, explainSyntax(err, text)
	}
	return value, nil
}

// explainSyntax says what is wrong with a text that the decoder has refused.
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

// checkComplexity refuses JSON that is small as a file and large in memory.
func checkComplexity(data []byte) error {
	depth := 0
	values := 0
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '"':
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
