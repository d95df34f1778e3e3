package lint

import (
	"cmp"
	"regexp"
	"strings"
)

var (
	architectureCharacters = alphabetOf(lettersAndDigits + "-")
	operatorCharacters     = alphabetOf("<=>")
)

// relationField describes the syntax of a Debian field that lists other packages, such as
// Depends. Its check methods return the first [Fault] on which dpkg or apt would fail, or
// nil. dpkg is stricter than apt in nearly every respect, so the grammar follows
// f_dependency in dpkg's fields.c.
type relationField struct {
	hasAlternatives bool // "a | b" is allowed
	isExact         bool // the only operator is =
	// isUnknownToApt is true if only dpkg parses the field, so that apt's limits do not
	// apply.
	isUnknownToApt bool
}

// relation is an item such as "libc6:any (>= 2.36)".
type relation struct{ name, operator, version string }

func checkProvides(value string) *Fault {
	if value == "" {
		return &Fault{Client: "apt 2.6", Rule: "leave the empty field out"}
	}
	return relationField{isExact: true}.check(value)
}

func (f relationField) check(value string) *Fault {
	if value == "" {
		return nil
	}
	if blanks.matchesFirst(value) {
		return &Fault{Client: "dpkg", Value: value, Rule: "begin the list on the line of the field's name"}
	}
	var item string
	for group := range strings.SplitSeq(value, ",") {
		if !f.hasAlternatives && strings.Contains(group, "|") {
			return &Fault{Client: "dpkg", Value: squeezeBlanks(group), Rule: "write a comma in place of |"}
		}
		for alternative := range strings.SplitSeq(group, "|") {
			item = blanks.trimRight(blanks.trimLeft(alternative))
			if item == "" {
				return &Fault{Client: "dpkg", Value: value, Rule: "write a comma or | only between two packages"}
			}
			if fault := f.checkItem(item); fault != nil {
				return fault
			}
		}
	}
	return f.checkLastItem(item)
}

func (f relationField) checkItem(item string) *Fault {
	r, ok := parseRelation(item)
	if !ok {
		return f.misspelled("dpkg", item)
	}
	if f.isExact && r.operator != "" && r.operator != "=" {
		return f.misspelled("dpkg 1.22", item)
	}
	if f.isUnknownToApt {
		return nil
	}
	if fault := checkLength(r.name); fault != nil {
		return fault
	}
	return checkLength(r.version)
}

// checkLastItem rejects a field that ends with an item such as "a (=1)", because apt 2.6
// requires at least four more bytes in the field after an opening parenthesis.
func (f relationField) checkLastItem(item string) *Fault {
	_, condition, found := strings.Cut(item, "(")
	if !found || f.isUnknownToApt || len(blanks.trimLeft(condition)) >= len("= 1)") {
		return nil
	}
	return f.misspelled("apt 2.6", item)
}

// parseRelation parses item, which must have no leading or trailing white space. ok is
// false if item is malformed.
func parseRelation(item string) (r relation, ok bool) {
	if !alphanumeric.matchesFirst(item) {
		return r, false
	}
	rest := nameCharacters.trimLeft(item)
	if architecture, found := strings.CutPrefix(rest, ":"); found && alphanumeric.matchesFirst(architecture) {
		rest = architectureCharacters.trimLeft(architecture)
	}
	r.name = item[:len(item)-len(rest)]
	if rest == "" {
		return r, true
	}
	rest, isOpened := strings.CutPrefix(blanks.trimLeft(rest), "(")
	r.operator, rest = operatorCharacters.cut(blanks.trimLeft(rest))
	r.version, rest = versionCharacters.cut(blanks.trimLeft(rest))
	isClosed := blanks.trimLeft(rest) == ")"
	return r, isOpened && isOperator(r.operator) && isVersion(r.version) && isClosed
}

// isOperator reports whether dpkg accepts text as a version operator. This includes the
// obsolete forms, for which dpkg only prints a warning.
func isOperator(text string) bool {
	switch text {
	case "<<", "<=", "=", ">=", ">>", "<", ">", "":
		return true
	}
	return false
}

// misspelled returns the fault that client rejects item, with a corrected spelling if one
// is found.
func (f relationField) misspelled(client, item string) *Fault {
	return &Fault{
		Client: client, Value: item, Spelling: f.respell(item),
		Rule: `write "name" or "name (= 1.0)", with commas between packages`,
	}
}

// looseRelation matches a name, an operator and a version in the spelling of any package manager.
var looseRelation = regexp.MustCompile(`\A([^\s(<=>]+)[\s(]*(\(|[<=>]+)\s*([^\s()<=>]+)[\s)]*\z`)

// debianOperators maps the operators that looseRelation matches to Debian's spelling. "("
// stands for a version without an operator, as in "a (1.0)". For dpkg, a single > would
// mean >=.
var debianOperators = map[string]string{"(": "=", "==": "=", "=>": ">=", "=<": "<=", ">": ">>", "<": "<<"}

// respell returns a valid relation that resembles the malformed item, or "".
func (f relationField) respell(item string) string {
	parts := looseRelation.FindStringSubmatch(item)
	if parts == nil {
		return ""
	}
	name, operator, version := parts[1], parts[2], parts[3]
	operator = cmp.Or(debianOperators[operator], operator)
	if f.isExact {
		operator = "="
	}
	spelling := name + " (" + operator + " " + respellVersion(version) + ")"
	if _, ok := parseRelation(spelling); !ok {
		return ""
	}
	return spelling
}
