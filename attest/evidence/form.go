package evidence

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/canonical"
)

// anyBundle is a [Bundle], an [IndexBundle] or an [ApprovedBundle].
type anyBundle interface{ check() error }

// decode parses data into the given bundle and validates its structure. It accepts exactly
// the bytes that encode writes.
func decode(data []byte, into anyBundle) error {
	var err error
	if b, ok := into.(*Bundle); ok {
		err = canonical.Read(data, MaxBundle, b.walk)
	} else {
		err = attest.UnmarshalStrict(data, MaxBundle, into)
	}
	if err == nil {
		return into.check()
	}
	// The data may be valid evidence of another kind. Reporting that helps the user more
	// than the parser's error, which would only name an unexpected member.
	if _, expected := into.(*ApprovedBundle); !expected && IsApproved(data) {
		return malformed("it is the evidence of a file or a tag that was approved, not rebuilt")
	}
	if _, expected := into.(*IndexBundle); !expected && IsIndex(data) {
		return malformed("it is the evidence of a repository index")
	}
	return err
}

func encode(b anyBundle) ([]byte, error) {
	if err := b.check(); err != nil {
		return nil, err
	}
	data, err := attest.MarshalCanonical(b)
	if err == nil && len(data) > MaxBundle {
		return nil, malformed("%d bytes, at most %d allowed", len(data), MaxBundle)
	}
	return data, err
}

// hasMediaType reports whether data contains a JSON member mediaType with this value. A
// search is enough, because evidence is canonical JSON, in which quotes inside a string are
// escaped.
func hasMediaType(data []byte, mediaType string) bool {
	return bytes.Contains(data, []byte(`"mediaType":"`+mediaType+`"`))
}

func checkPolicies(policies []*attest.Envelope) error {
	if slices.Contains(policies, nil) {
		return malformed("policy missing")
	}
	if n := len(policies); n < 1 || n > MaxPolicies {
		return malformed("%d policies, 1 to %d allowed", n, MaxPolicies)
	}
	return nil
}

func checkSize(what string, data []byte, most int) error {
	if n := len(data); n < 1 || n > most {
		return malformed("%s of %d bytes, 1 to %d allowed", what, n, most)
	}
	return nil
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", attest.ErrMalformed, fmt.Errorf(format, args...))
}
