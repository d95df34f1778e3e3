package relations

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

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
