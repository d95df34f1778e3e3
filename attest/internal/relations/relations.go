// Package relations encodes a package's relations, such as its dependencies and conflicts,
// as one canonical text (docs/spec/relations.md). apt and pacman read them from an index to
// decide what to install or remove. Rebuilders compute the text from the package, and the
// signer computes it from the package's entry in an index.
//
// Relations that a client interprets differently must give different texts. The text for a
// given package must never change, because logs contain its digest.
package relations

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// initialCapacity is the initial capacity of a text in bytes, which is enough for most packages.
const initialCapacity = 320

// beginText returns the first line of a text, such as "deb: 2e6e…". The line contains the
// file's digest, so that no two files share a text. Otherwise a withdrawal, which stops
// whatever has a given digest, would affect every file with that text.
func beginText(kind string, file attest.Digest) []byte {
	text := appendName(make([]byte, 0, initialCapacity), kind)
	return append(hex.AppendEncode(text, file[:]), '\n')
}

func appendName(text []byte, name string) []byte { return append(append(text, name...), ": "...) }

// isBlank reports whether c is ASCII white space.
func isBlank(c rune) bool { return c == ' ' || c >= '\t' && c <= '\r' }

// syntax describes how apt interprets the value of a field.
type syntax int

const (
	word      syntax = iota // the value is used verbatim, once trimmed
	flag                    // even an empty value counts: it clears what another field or version has set
	multiArch               // "no" is the same as no value
	list                    // the value is a list of packages and their versions
)

// debFields lists the fields that [Deb.Text] includes, in its order.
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
	// Status says that the package is installed. The field belongs only in dpkg's own list.
	{"status", word},
	// Debian's installer chooses its parts by these fields.
	{"subarchitecture", word},
	{"kernel-version", word},
	{"installer-menu-item", word},
}

// debFieldIndex maps a field's name to its index in debFields.
var debFieldIndex = func() map[string]int {
	indexes := map[string]int{}
	for i, f := range debFields {
		indexes[f.name] = i
	}
	return indexes
}()

// Deb collects the relations of a Debian package, such as Depends, from its control file or
// from its entry in an index. [Deb.Text] encodes them canonically, so that the signer can
// compare an index with what the rebuilders built. The zero value has no fields.
type Deb struct {
	values [len(debFields)][]byte
	given  [len(debFields)]bool
}

// Set records a field. name must be in lower case, and value is everything after the colon.
// value is not copied. Its continuation lines must begin with a blank, so that none can be
// mistaken for a field. Set ignores fields that the text does not include.
func (d *Deb) Set(name string, value []byte) {
	if i, known := debFieldIndex[name]; known {
		d.values[i] = trimValue(value)
		d.given[i] = true
	}
}

// Text returns the canonical text of the recorded fields, for the package file with the
// given digest.
func (d *Deb) Text(file attest.Digest) []byte {
	text := beginText("deb", file)
	for i, f := range debFields {
		value := d.values[i]
		if !d.given[i] || f.syntax.isSameAsMissing(value) {
			continue
		}
		text = appendName(text, f.name)
		if f.syntax == list {
			text = appendList(text, value)
		} else {
			text = append(text, value...)
		}
		text = append(text, '\n')
	}
	return text
}

// isSameAsMissing reports whether apt treats a field with this value as if the field were missing.
func (s syntax) isSameAsMissing(value []byte) bool {
	if len(value) == 0 {
		return s != flag
	}
	return s == multiArch && string(value) == "no"
}

// trimBlanks removes the blanks at both ends. It runs for each word of a list, where bytes.TrimFunc is too slow.
func trimBlanks(value []byte) []byte {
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

// trimValue removes the blanks around a value as apt does. At the start, apt stops at a
// line feed that no space follows. So "\n\tyes" stays as it is, because apt does not read
// it as "yes".
func trimValue(value []byte) []byte {
	value = trimEnd(value)
	for len(value) > 1 && isBlank(rune(value[0])) {
		if value[0] == '\n' && value[1] != ' ' {
			break
		}
		value = value[1:]
	}
	return value
}

// appendList appends a list of packages in canonical form:
//
//	a (>=1) | b  becomes  a(>= 1)|b
//
// It keeps the blanks within names and versions. It also keeps the order, because apt
// prefers what comes first.
func appendList(text, value []byte) []byte {
	for {
		end := slices.IndexFunc(value, func(c byte) bool { return c == ',' || c == '|' || c == '(' })
		if end < 0 {
			return append(text, trimBlanks(value)...)
		}
		separator := value[end]
		text = append(text, trimBlanks(value[:end])...)
		text = append(text, separator)
		value = value[end+1:]
		if separator != '(' {
			continue
		}
		condition, rest, closed := bytes.Cut(value, []byte(")"))
		if !closed {
			return append(text, value...)
		}
		text = appendCondition(text, condition)
		text = append(text, ')')
		value = rest
	}
}

// appendCondition appends a version condition, the part between the parentheses. It writes
// one space after the operator, so that "< =1" and "<= 1" give different texts. A condition
// without a known operator is appended unchanged.
func appendCondition(text, condition []byte) []byte {
	trimmed := trimBlanks(condition)
	for _, operator := range [...]string{">=", "<=", "<<", ">>", "=", "<", ">"} {
		if version, found := bytes.CutPrefix(trimmed, []byte(operator)); found {
			text = append(text, operator...)
			text = append(text, ' ')
			return append(text, trimBlanks(version)...)
		}
	}
	return append(text, condition...)
}

// pacmanField holds the names that one field has in .PKGINFO and in a database.
type pacmanField struct{ pkginfo, database string }

// pacmanLists holds the list fields that [Pacman.Text] includes, in their order in the
// text.
var pacmanLists = [...]pacmanField{
	{"group", "%GROUPS%"},
	{"depend", "%DEPENDS%"},
	{"optdepend", "%OPTDEPENDS%"},
	{"conflict", "%CONFLICTS%"},
	{"replaces", "%REPLACES%"},
	{"provides", "%PROVIDES%"},
}

// Pacman collects the relations of a pacman package, such as its dependencies, from its
// .PKGINFO or from its entry in a repository's database. [Pacman.Text] encodes them
// canonically, so that the signer can compare a database with what the rebuilders built.
// The zero value has no relations.
type Pacman struct{ lists [len(pacmanLists)][]byte }

// AddOwn records a line of the package's own .PKGINFO, and normalizes its white space as
// repo-add does. It ignores fields that the text does not include.
func (p *Pacman) AddOwn(name, value string) {
	i := slices.IndexFunc(pacmanLists[:], func(f pacmanField) bool { return f.pkginfo == name })
	if i >= 0 {
		p.addValue(i, strings.Join(strings.FieldsFunc(value, isBlank), " "))
	}
}

// AddListed records one line of a field in a database. It does not normalize white space,
// because pacman treats it as part of the name. It ignores fields that the text does not
// include.
func (p *Pacman) AddListed(field string, line []byte) {
	i := slices.IndexFunc(pacmanLists[:], func(f pacmanField) bool { return f.database == field })
	if i >= 0 {
		p.addValue(i, string(line))
	}
}

// addValue adds a value to the list at index i of pacmanLists, unless the value is empty.
func (p *Pacman) addValue(i int, value string) {
	if value == "" {
		return
	}
	name := pacmanLists[i].pkginfo
	if name == "optdepend" {
		value, _, _ = strings.Cut(value, ": ") // the rest is a description
	}
	p.lists[i] = appendLine(p.lists[i], name, value)
}

// Text returns the canonical text of the recorded lists, for the package file with the
// given digest. No argument may contain a line feed.
func (p *Pacman) Text(file attest.Digest, name, version, architecture string) []byte {
	text := beginText("pacman", file)
	text = appendLine(text, "pkgname", name)
	text = appendLine(text, "pkgver", version)
	text = appendLine(text, "arch", architecture)
	for _, lines := range p.lists {
		text = append(text, lines...)
	}
	return text
}

func appendLine(text []byte, name, value string) []byte {
	text = appendName(text, name)
	text = append(text, value...)
	return append(text, '\n')
}
