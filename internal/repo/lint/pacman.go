package lint

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// maxPacmanDirectory bounds NAME-VERSION, which names a directory on each client, in bytes.
const maxPacmanDirectory = 255

// InPackageInfo returns the faults in text, the .PKGINFO file of a pacman package. A
// [Fault] is a field on which pacman fails. The result includes the faults that a database
// entry with these fields would have.
func InPackageInfo(text string) []Fault {
	var p pacmanPackage
	for line := range strings.SplitSeq(text, "\n") {
		field, value, _ := strings.Cut(line, "=")
		field = squeezeBlanks(field)
		value = squeezeBlanks(value)
		p.checkLine(line, field, value)
		p.addField(field, value)
	}
	p.checkIdentity()
	return p.faults
}

// pacmanPackage collects the faults of one package.
type pacmanPackage struct {
	name, version string
	faults        []Fault
}

func (p *pacmanPackage) add(f Fault) { p.faults = append(p.faults, f) }

func (p *pacmanPackage) addField(field, value string) {
	switch field {
	case "pkgname":
		p.name = value
	case "pkgver":
		p.version = value
	case "depend":
		p.checkDependency(value)
	}
}

// checkLine adds a fault if pacman would reject the package because of one line of
// .PKGINFO. listed is the value that a database lists for the line's field.
//
// pacman compares some fields with the database entry, and rejects a package that differs.
// Such a difference arises because pacman skips a line without " = " and keeps all other
// blanks, while the entry has the blanks normalized.
func (p *pacmanPackage) checkLine(line, field, listed string) {
	// parsed is the value as pacman reads it from the package. isParsed is false if pacman
	// skips the line, and isListed is false if the database has no value for it.
	parsed, isParsed := strings.CutPrefix(line, field+" = ")
	if !isParsed {
		parsed = ""
	}
	isListed := listed != ""
	fault := Fault{Client: "pacman 7", Field: field, Value: line, Rule: "leave the empty field out"}
	if isListed {
		fault.Spelling = field + " = " + listed
	}
	var isRefused bool
	switch field {
	case "pkgname", "pkgver", "group":
		isRefused = isParsed != isListed || parsed != listed
	case "depend", "conflict", "replaces", "provides":
		isRefused = isParsed != isListed || withoutDescription(parsed) != withoutDescription(listed)
	case "size":
		isRefused = installedSize(parsed, isParsed) != installedSize(listed, isListed)
	// This field is not compared, but pacman requires NAME=VALUE in it.
	case "xdata":
		isRefused = isParsed && !strings.Contains(parsed, "=")
		fault = Fault{Client: "pacman 7", Field: field, Value: parsed, Rule: "write NAME=VALUE"}
	}
	if isRefused {
		p.add(fault)
	}
}

// installedSize reads a size as pacman does: a missing size is 0, and an invalid size is -1.
func installedSize(text string, isGiven bool) int64 {
	if !isGiven {
		return 0
	}
	size, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return -1
	}
	return int64(size)
}

func withoutDescription(relation string) string {
	relation, _, _ = strings.Cut(relation, ": ")
	return relation
}

// pacmanOperators maps the operators of other package managers to pacman's.
var pacmanOperators = map[string]string{"==": "=", "=>": ">=", "=<": "<=", ">>": ">", "<<": "<"}

// checkDependency adds a fault if a blank or a parenthesis precedes the operator in value,
// as in the style of rpm or Debian. pacman treats everything before the operator as the
// name, so it finds no package for "good >= 1.0", and refuses the installation.
func (p *pacmanPackage) checkDependency(value string) {
	relation := withoutDescription(value)
	at := strings.IndexAny(relation, "<=>")
	if at < 0 {
		return
	}
	name := strings.TrimRight(relation[:at], " \t(")
	if name == relation[:at] {
		return
	}
	operator, version := operatorCharacters.cut(relation[at:])
	operator = cmp.Or(pacmanOperators[operator], operator)
	p.add(Fault{Client: "pacman", Field: "depend", Value: value, Spelling: name + operator + strings.Trim(version, " \t)")})
}

// checkIdentity checks the name and the version as _alpm_pkg_check_meta in libalpm's
// package.c does. That function is meant to reject further characters in a name, but in
// fact accepts them.
func (p *pacmanPackage) checkIdentity() {
	if name := strings.TrimLeft(p.name, "-."); name != p.name {
		p.add(Fault{Client: "pacman 7", Field: "pkgname", Value: p.name, Spelling: name, Rule: "begin the name with a letter or a digit"})
	}
	if strings.Count(p.version, "-") != 1 || strings.Contains(p.version, "/") {
		p.add(Fault{Client: "pacman", Field: "pkgver", Value: p.version, Spelling: respellPacmanVersion(p.version)})
	}
	if len(p.name)+len("-")+len(p.version) > maxPacmanDirectory {
		rule := fmt.Sprintf("shorten NAME-VERSION to %d bytes", maxPacmanDirectory)
		p.add(Fault{Client: "pacman", Field: "pkgname", Value: p.name, Rule: rule})
	}
}

// respellPacmanVersion returns a version with exactly one hyphen, which precedes the number of the release.
func respellPacmanVersion(version string) string {
	version = strings.ReplaceAll(version, "/", "_")
	hyphens := strings.Count(version, "-")
	if hyphens == 0 {
		return version + "-1"
	}
	return strings.Replace(version, "-", "_", hyphens-1)
}
