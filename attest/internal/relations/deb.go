package relations

import (
	"bytes"
	"iter"

	"github.com/reprosign/reprosign/attest"
)

// syntax says how apt reads a field.
type syntax int

const (
	word      syntax = iota // as it is
	flag                    // even an empty value counts: it clears what another field or version has set
	multiArch               // "no" is the same as no value
	list                    // of packages and their versions
)

// debFields are in the order of the text.
var debFields = [...]struct {
	name   string
	syntax syntax
}{
	{"package", word},
	{"version", word},
	{"architecture", word},
	{"architecture-variant", word},
	{"multi-arch", multiArch},
	{"essential", flag},
	{"important", flag},
	{"protected", flag},
	{"pre-depends", list},
	{"depends", list},
	{"recommends", list},
	{"suggests", list},
	{"enhances", list},
	{"conflicts", list},
	{"breaks", list},
	{"replaces", list},
	{"provides", list},
	// Old names for Recommends, Suggests and the end of Version, which dpkg still reads.
	{"recommended", list},
	{"optional", list},
	{"revision", word},
	{"package-revision", word},
	{"package_revision", word},
	// It says that the package is installed, and belongs only in dpkg's own list.
	{"status", word},
	// Debian's installer chooses its parts by these.
	{"subarchitecture", word},
	{"kernel-version", word},
	{"installer-menu-item", word},
}

// debPlaces finds a name in debFields.
var debPlaces = func() map[string]int {
	places := map[string]int{}
	for i, f := range debFields {
		places[f.name] = i
	}
	return places
}()

// Deb returns the text for a Debian package. fields has each name once, in lower case, with what
// follows its colon. Further lines of a value must begin with a blank, so none looks like a field.
func Deb(file attest.Digest, fields iter.Seq2[string, []byte]) []byte {
	var values [len(debFields)][]byte
	var given [len(debFields)]bool
	for name, value := range fields {
		if i, known := debPlaces[name]; known {
			values[i], given[i] = trimValue(value), true
		}
	}
	text := begin("deb", file)
	for i, f := range debFields {
		value := values[i]
		switch {
		case !given[i], len(value) == 0 && f.syntax != flag, f.syntax == multiArch && string(value) == "no":
		case f.syntax == list:
			text = append(appendList(appendName(text, f.name), value), '\n')
		default:
			text = append(append(appendName(text, f.name), value...), '\n')
		}
	}
	return text
}

// trimValue removes the blanks around a value as apt does. apt stops at a line that begins with a
// tab, and then does not recognize a word such as "yes".
func trimValue(value []byte) []byte {
	value = bytes.TrimRightFunc(value, isBlank)
	for len(value) > 1 && isBlank(rune(value[0])) && (value[0] != '\n' || value[1] == ' ') {
		value = value[1:]
	}
	return value
}

// appendList appends a list of packages without the blanks around names, operators and versions.
// Blanks within them stay. So does the order, because apt prefers what comes first.
func appendList(text, value []byte) []byte {
	for {
		end := bytes.IndexAny(value, ",|(")
		if end < 0 {
			return append(text, bytes.TrimFunc(value, isBlank)...)
		}
		mark := value[end]
		text = append(append(text, bytes.TrimFunc(value[:end], isBlank)...), mark)
		if value = value[end+1:]; mark != '(' {
			continue
		}
		condition, rest, closed := bytes.Cut(value, []byte(")"))
		if !closed {
			return append(text, value...)
		}
		text, value = append(appendCondition(text, condition), ')'), rest
	}
}

// appendCondition appends what stands in parentheses. The space keeps "< =1" apart from "<= 1".
func appendCondition(text, condition []byte) []byte {
	trimmed := bytes.TrimFunc(condition, isBlank)
	for _, operator := range [...]string{">=", "<=", "<<", ">>", "=", "<", ">"} {
		if version, found := bytes.CutPrefix(trimmed, []byte(operator)); found {
			return append(append(append(text, operator...), ' '), bytes.TrimFunc(version, isBlank)...)
		}
	}
	return append(text, condition...)
}
