package lint

import (
	"cmp"
	"strings"

	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// A Condition is a name in a relation, with the versions that the relation accepts.
type Condition struct {
	Name         string
	Architecture string // the qualifier of a Debian name, as in libc6:i386; usually empty
	Operator     string // <, <=, =, >= or >; empty if any version will do
	Version      string
}

// DebConditions returns the conditions in a field such as Depends, including all
// alternatives. It skips the items that dpkg would reject.
func DebConditions(field string) []Condition {
	var conditions []Condition
	for item := range strings.FieldsFuncSeq(field, func(r rune) bool { return r == ',' || r == '|' }) {
		r, ok := parseRelation(blanks.trimRight(blanks.trimLeft(item)))
		if !ok {
			continue
		}
		c := Condition{Version: r.version}
		c.Name, c.Architecture, _ = strings.Cut(r.name, ":")
		if r.version != "" {
			c.Operator = cmp.Or(plainDebianOperators[r.operator], r.operator)
		}
		conditions = append(conditions, c)
	}
	return conditions
}

// plainDebianOperators maps dpkg's own and obsolete operators to those of a [Condition].
var plainDebianOperators = map[string]string{"<<": "<", ">>": ">", "<": "<=", ">": ">=", "": "="}

// RPMConditions returns the conditions in relations. A rich dependency, such as
// "(a >= 1.0 or b)", yields one for each operand, up to its first mistake.
func RPMConditions(relations []rpmindex.Relation) []Condition {
	var conditions []Condition
	add := func(r relation) {
		conditions = append(conditions, Condition{Name: r.name, Operator: cmp.Or(plainRPMOperators[r.operator], r.operator), Version: r.version})
	}
	for _, r := range relations {
		if !strings.HasPrefix(r.Name, "(") {
			add(relation{r.Name, comparisonOperators[r.Comparison], r.Version})
			continue
		}
		spec := specParser{kind: rpmKinds["requires"], rest: r.Name, onSimple: add}
		_ = spec.parseItem() // [InRPM] reports mistakes.
	}
	return conditions
}

// plainRPMOperators maps rpm's other spellings to the operators of a [Condition].
var plainRPMOperators = map[string]string{"==": "=", "=<": "<=", "=>": ">="}
