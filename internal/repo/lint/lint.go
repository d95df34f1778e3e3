// Package lint finds the metadata fields of a package that package managers cannot
// parse. One such field in an index can break the package manager on every client.
//
// The rules follow the parsers of apt 2.6 and 3.0, dpkg 1.21 and 1.22, and pacman 6.0 and
// 7.0, and not the policy of a distribution. A field is a fault if one of these programs
// fails on it; a warning is not enough.
//
// dnf and zypper do not fail on a malformed dependency: they drop it, or look for a package
// of that name. For an rpm, the rules therefore follow the parser of rpmbuild 4.14 to 6. A
// dependency is a fault if all these versions reject it. It is a doubt if some version
// accepts it, but clients may not read it as its author meant.
//
// Only publishers use these rules. The rules can therefore follow new clients without
// changing how the signer or a monitor judges a logged index.
package lint

import (
	"fmt"
	"strings"
)

// Fault is a field that a program refuses or, if Doubt is set, that clients may misread.
type Fault struct {
	Field string
	Value string // in a list of packages, only the first wrong item
	// Client is a program that refuses the field. It has a version if other versions may accept the field.
	Client string
	// Doubt is the reason why Client may misread the field. It is empty if Client refuses the field.
	Doubt string
	// Spelling is the suggested correction of Value. If it is empty, Rule describes how to
	// fix the field.
	Spelling, Rule string
}

// String describes the fault and how to fix it. It quotes and truncates the values.
func (f Fault) String() string {
	remedy := f.Rule
	if f.Spelling != "" {
		remedy = fmt.Sprintf("write %.200q", f.Spelling)
	}
	if f.Doubt != "" {
		return fmt.Sprintf("%s may misread %.200q in the field %s, because %s; %s", f.Client, f.Value, f.Field, f.Doubt, remedy)
	}
	return fmt.Sprintf("%s refuses %.200q in the field %s; %s", f.Client, f.Value, f.Field, remedy)
}

// alphabet is a set of bytes. Regular expressions would be too slow for a list of Debian's size.
type alphabet [256]bool

func alphabetOf(characters string) *alphabet {
	var a alphabet
	for _, c := range []byte(characters) {
		a[c] = true
	}
	return &a
}

const lettersAndDigits = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

var (
	digits       = alphabetOf("0123456789")
	alphanumeric = alphabetOf(lettersAndDigits)
	blanks       = alphabetOf(" \t\n\v\f\r") // clients recognize only ASCII white space
	lineBlanks   = alphabetOf(" \t\v\f\r")
)

// cut splits text before its first byte that is not in the alphabet.
func (a *alphabet) cut(text string) (word, rest string) {
	end := 0
	for end < len(text) && a[text[end]] {
		end++
	}
	return text[:end], text[end:]
}

// cutBefore splits text before its first byte that is in the alphabet.
func (a *alphabet) cutBefore(text string) (word, rest string) {
	end := 0
	for end < len(text) && !a[text[end]] {
		end++
	}
	return text[:end], text[end:]
}

func (a *alphabet) occursIn(text string) bool {
	_, rest := a.cutBefore(text)
	return rest != ""
}

func (a *alphabet) trimLeft(text string) string {
	_, rest := a.cut(text)
	return rest
}

func (a *alphabet) trimRight(text string) string {
	for text != "" && a[text[len(text)-1]] {
		text = text[:len(text)-1]
	}
	return text
}

func (a *alphabet) matchesFirst(text string) bool { return text != "" && a[text[0]] }

// matchesAll reports whether text is not empty and consists only of bytes in the alphabet.
func (a *alphabet) matchesAll(text string) bool { return text != "" && a.trimLeft(text) == "" }

func (a *alphabet) has(c rune) bool { return int(c) < len(a) && a[c] }

// joinWords splits text at the characters that are not in the alphabet, and joins the
// remaining words with separator.
func (a *alphabet) joinWords(text, separator string) string {
	return strings.Join(strings.FieldsFunc(text, func(c rune) bool { return !a.has(c) }), separator)
}

// squeezeBlanks leaves one space between the words of a text, and none around them.
func squeezeBlanks(text string) string {
	return strings.Join(strings.FieldsFunc(text, blanks.has), " ")
}
