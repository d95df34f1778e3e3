package key

import "fmt"

// MaxIDBytes is the longest key id.
const MaxIDBytes = 128

// CheckID returns an error that wraps ErrMisconfigured unless id has 1 to [MaxIDBytes]
// ASCII letters, digits, '_', '.' and '-', and begins with a letter or digit. These are the
// ids that a NetHSM accepts. Such an id is also safe in a URL path and a file name.
func CheckID(id string) error {
	if len(id) == 0 || len(id) > MaxIDBytes {
		return fmt.Errorf("%w: id of %d bytes, expected 1 to %d", ErrMisconfigured, len(id), MaxIDBytes)
	}
	for i, c := range []byte(id) {
		alphanumeric := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		allowedPunctuation := i > 0 && (c == '_' || c == '.' || c == '-')
		if !alphanumeric && !allowedPunctuation {
			return fmt.Errorf("%w: id %q, expected letters, digits and _ . - after a letter or digit", ErrMisconfigured, id)
		}
	}
	return nil
}
