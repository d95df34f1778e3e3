package relations

import (
	"bytes"
	"slices"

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

// Deb collects the fields of a Debian package. The zero value has none.
type Deb struct {
	values [len(debFields)][]byte
	given  [len(debFields)]bool
}

// Set takes the name of a field, in lower case, and all that follows its colon, without copying it.
// Further lines of a value must begin with a blank, so that none looks like a field. Set ignores
// fields that are not in the text.
func (d *Deb) Set(name string, value []byte) {
	if i, known := debPlaces[name]; known {
		d.values[i], d.given[i] = trimValue(value), true
	}
}

// Text returns the text for the package.
func (d *Deb) Text(file attest.Digest) []byte {
	text := begin("deb", file)
	for i, f := range debFields {
		value := d.values[i]
		switch {
		case !d.given[i], len(value) == 0 && f.syntax != flag, f.syntax == multiArch && string(value) == "no":
		case f.syntax == list:
			text = append(appendList(appendName(text, f.name), value), '\n')
		default:
			text = append(append(appendName(text, f.name), value...), '\n')
		}
	}
	return text
}

// trim removes the blanks at both ends. It is called for each word of a list, where bytes.TrimFunc is slow.
func trim(value []byte) []byte {
	for len(value) > 0 && isBlank(rune(value[0])) {
		value = value[1:]
	}
	return trimEnd(value)
}

func trimEnd(value []byte) []byte {
	for len(value) > 0 && isBlank(rune(value[len(value)-1])) {
		value = value[:len(value)-1]
	}
	return value
}

// trimValue removes the blanks around a value as apt does. apt stops at a line that begins with a
// tab, and then does not recognize a word such as "yes".
func trimValue(value []byte) []byte {
	value = trimEnd(value)
	for len(value) > 1 && isBlank(rune(value[0])) && (value[0] != '\n' || value[1] == ' ') {
		value = value[1:]
	}
	return value
}

// appendList appends a list of packages without the blanks around names, operators and versions.
// Blanks within them stay. So does the order, because apt prefers what comes first.
func appendList(text, value []byte) []byte {
	for {
		end := slices.IndexFunc(value, func(c byte) bool { return c == ',' || c == '|' || c == '(' })
		if end < 0 {
			return append(text, trim(value)...)
		}
		mark := value[end]
		text = append(append(text, trim(value[:end])...), mark)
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
	trimmed := trim(condition)
	for _, operator := range [...]string{">=", "<=", "<<", ">>", "=", "<", ">"} {
		if version, found := bytes.CutPrefix(trimmed, []byte(operator)); found {
			return append(append(append(text, operator...), ' '), trim(version)...)
		}
	}
	return append(text, condition...)
}
