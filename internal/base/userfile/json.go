package userfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/savedtext"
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

// ErrDamaged is matched by errors about a file that should be JSON, but has invalid syntax.
var ErrDamaged = errors.New("the JSON is damaged")

// AttachmentAdvice says how to get an intact copy of a file with long lines.
const AttachmentAdvice = "if the file was pasted into a mail or a chat, get it again as an attachment or a download"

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
		return nil, damaged(err)
	}
	value := jsontext.Value(bytes.TrimSpace(text))
	if err := checkComplexity(value); err != nil {
		return nil, savedtext.Explain(err, text)
	}
	if err := value.Canonicalize(); err != nil {
		return nil, damaged(err)
	}
	return value, nil
}

// damaged rewords an error in decoding the text or its JSON. The result quotes no value,
// because the file may hold a secret.
func damaged(err error) error {
	cause := attest.CleanReason(savedtext.PlainJSONError(err).Error())
	return failure.Mark(fmt.Errorf("%w: %s; %s", attest.ErrMalformed, cause, AttachmentAdvice), ErrDamaged)
}

// checkComplexity rejects JSON that exceeds maxDepth or maxValues. Such a file may be
// small, but would take much memory to decode.
func checkComplexity(data []byte) error {
	// Canonicalize finds duplicate names.
	decoder := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true))
	for values := 0; values <= maxValues; {
		parent, tokens := decoder.StackIndex(decoder.StackDepth())
		token, err := decoder.ReadToken()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return damaged(err)
		case decoder.StackDepth() > maxDepth:
			return fmt.Errorf("%w: JSON that is nested more than %d deep", attest.ErrMalformed, maxDepth)
		}
		isNameOrEnd := parent == jsontext.KindBeginObject && tokens%2 == 0 || token.Kind() == jsontext.KindEndArray
		if !isNameOrEnd {
			values++
		}
	}
	return fmt.Errorf("%w: JSON with more than %d values", attest.ErrMalformed, maxValues)
}
