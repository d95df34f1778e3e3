package repoindex

import (
	"errors"
	"fmt"
	"strings"
)

// alphabet is a set of ASCII characters that are allowed in a name, version or path.
type alphabet [128]bool

func alphabetOf(characters string) *alphabet {
	var a alphabet
	for _, c := range characters {
		a[c] = true
	}
	return &a
}

const (
	lowerAlphanumeric = "0123456789abcdefghijklmnopqrstuvwxyz"
	alphanumeric      = lowerAlphanumeric + "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
)

var (
	firstCharacters = alphabetOf(alphanumeric)
	debianName      = alphabetOf(lowerAlphanumeric + "+-.")  // dpkg treats Foo as foo
	underscoredName = alphabetOf(lowerAlphanumeric + "+-._") // Debian names as clients accept them, with underscores
	debianVersion   = alphabetOf(alphanumeric + "+-.:~")
	pacmanName      = alphabetOf(alphanumeric + "+-._@")
	pacmanVersion   = alphabetOf(alphanumeric + "+-._:~")
	architecture    = alphabetOf(lowerAlphanumeric + "-_") // pacman has x86_64
	pathCharacters  = alphabetOf(alphanumeric + "+-.:~_@^=,/")
)

// checkWord returns an error unless text consists of characters of a and begins with a
// letter or digit. The message has no subject; the caller prefixes the field's name.
func (a *alphabet) checkWord(text string) error {
	if text == "" {
		return errors.New("is missing")
	}
	for i, c := range text {
		if c >= 128 || !a[c] {
			return fmt.Errorf("%.80q has the character %q", text, c)
		}
		if i == 0 && !firstCharacters[c] {
			return fmt.Errorf("%.80q begins with %q", text, c)
		}
	}
	return nil
}

// checkPath returns an error unless name is a plain relative path. It may contain only
// pathCharacters, must begin with a letter or digit, and may have no element that is empty
// or begins with a dot. This rules out parent directories, percent escapes and URLs with a
// host, which could lead a client to another place.
func checkPath(name string) error {
	if err := pathCharacters.checkWord(name); err != nil {
		return err
	}
	if strings.Contains(name, "//") || strings.Contains(name, "/.") || strings.HasSuffix(name, "/") {
		return fmt.Errorf("%.80q has a part that is empty or begins with a dot", name)
	}
	return nil
}

// parseSize reads a count of bytes in decimal digits. An empty text is 0.
func parseSize(text []byte) (int64, error) {
	const tooLarge = 1e15 // no file is this large, and n cannot overflow below it
	var n int64
	for _, c := range text {
		isDigit := c >= '0' && c <= '9'
		n = 10*n + int64(c-'0')
		if !isDigit || n >= tooLarge {
			return 0, fmt.Errorf("%.80q is not a number of bytes", text)
		}
	}
	return n, nil
}

// isBlank reports whether r is ASCII white space, which apt skips.
func isBlank(r rune) bool { return r == ' ' || r >= '\t' && r <= '\r' }

// isControl reports whether r is a control character of ASCII.
func isControl(r rune) bool { return r < ' ' || r == 0x7f }

// toLower converts ASCII letters to lower case in place. Like the clients, it leaves other
// letters unchanged.
func toLower(text []byte) []byte {
	for i, c := range text {
		if c >= 'A' && c <= 'Z' {
			text[i] += 'a' - 'A'
		}
	}
	return text
}
