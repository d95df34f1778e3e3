package lint

import (
	"strings"

	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// maxPerKind bounds the faults, and separately the doubts, that [InRPM] returns for one
// kind of relation (dependency), such as Requires.
const maxPerKind = 3

// rpmKind describes one of [rpmindex.RelationKinds], the kinds of dependency such as
// Requires.
type rpmKind struct {
	field string // the tag in a spec
	// conjunction is the operator that joins a list of this kind into an equivalent rich
	// dependency, which is a boolean expression such as "(a and b)". It is empty if the
	// kind allows no rich dependencies.
	conjunction  string
	onlyPackages bool // clients match only package names, not the capabilities that packages provide
}

var rpmKinds = map[string]rpmKind{
	"provides":    {field: "Provides"},
	"obsoletes":   {field: "Obsoletes", onlyPackages: true},
	"requires":    {field: "Requires", conjunction: "and"},
	"recommends":  {field: "Recommends", conjunction: "and"},
	"suggests":    {field: "Suggests", conjunction: "and"},
	"conflicts":   {field: "Conflicts", conjunction: "or"},
	"supplements": {field: "Supplements", conjunction: "or"},
	"enhances":    {field: "Enhances", conjunction: "or"},
}

var comparisonOperators = map[string]string{"LT": "<", "LE": "<=", "EQ": "=", "GE": ">=", "GT": ">"}

// InRPM checks the relations (dependencies) of p. faults are the relations that rpmbuild
// would reject in a spec file. doubts are those that it would accept, but that dnf or
// zypper may not read as their author meant. Each list has at most three results for each
// kind of relation.
func InRPM(p *rpmindex.Package) (faults, doubts []Fault) {
	for i, name := range rpmindex.RelationKinds {
		moreFaults, moreDoubts := rpmKinds[name].checkAll(p, p.Relations[i])
		faults = append(faults, moreFaults...)
		doubts = append(doubts, moreDoubts...)
	}
	return faults, doubts
}

func (k rpmKind) checkAll(p *rpmindex.Package, relations []rpmindex.Relation) (faults, doubts []Fault) {
	for _, stored := range relations {
		r := relation{stored.Name, comparisonOperators[stored.Comparison], stored.Version}
		fault := k.check(r)
		if fault == nil || refersToItself(p, r) {
			continue
		}
		list := &faults
		if fault.Doubt != "" {
			list = &doubts
		}
		if len(*list) == maxPerKind {
			continue
		}
		fault.Field = k.field
		fault.Value = r.rpmText()
		fault.Spelling = k.respell(r, p.Architecture)
		*list = append(*list, *fault)
	}
	return faults, doubts
}

// refersToItself reports whether r is NAME, NAME(ARCHITECTURE) or config(NAME) in p's own
// version. Packaging tools add these relations automatically, without the checks that apply
// to the relations that an author writes.
func refersToItself(p *rpmindex.Package, r relation) bool {
	name, _, _ := strings.Cut(strings.TrimPrefix(r.name, "config("), "(")
	if r.operator != "=" || strings.TrimSuffix(name, ")") != p.Name {
		return false
	}
	// Accept p's version with or without its release, and ignore the epoch.
	withoutEpoch := r.version[strings.IndexByte(r.version, ':')+1:]
	rest, found := strings.CutPrefix(withoutEpoch, p.Version)
	return found && (rest == "" || strings.TrimPrefix(rest, "-") == p.Release)
}

// rpmText returns r as it would be written in a spec file.
//
// Tools other than rpmbuild split the author's text in their own ways, and joining the
// parts undoes that. nfpm ends the name at the first blank or operator, and stores the rest
// as the version even without an operator. Tauri stores the whole text as the name.
func (r relation) rpmText() string {
	if r.isSplitInParentheses() {
		return r.name + r.operator + r.version
	}
	parts := []string{r.name}
	for _, part := range [...]string{r.operator, r.version} {
		if part != "" {
			parts = append(parts, part)
		}
	}
	return strings.Join(parts, " ")
}

// isSplitInParentheses reports whether the packaging tool has split one word at an operator
// inside its parentheses, as in font(:lang=en) or lib(>=1.0).
func (r relation) isSplitInParentheses() bool {
	// A parenthesis at offset 0 begins a rich dependency, and does not count.
	isOpen := strings.LastIndexByte(r.name, '(') > max(strings.LastIndexByte(r.name, ')'), 0)
	return isOpen && r.operator != "" && strings.Contains(r.version, ")")
}

// check returns a fault or a doubt about r, or nil. The caller must set its Field, Value
// and Spelling.
func (k rpmKind) check(r relation) *Fault {
	text := r.rpmText()
	if strings.Contains(text, "%{") { // In a spec, the result would depend on the macro's value.
		return rpmDoubt("it has an unexpanded macro", "replace the macro with its value")
	}
	// rpmbuild does not parse the names that it generates, so the spec grammar does not
	// apply to them.
	if text == r.name && isGeneratedName(r.name) && k.checkName(r.name) == nil {
		return nil
	}
	// Parse the text as rpmbuild would. A rejection takes precedence over a doubt about how
	// the text is split, and that over the parser's doubt about a name or a version.
	spec := specParser{kind: k, rest: text}
	if fault := spec.parseList(); fault != nil {
		return fault
	}
	if doubt := k.checkParts(r, spec.count); doubt != nil {
		return doubt
	}
	return spec.doubt
}

// isGeneratedName reports whether name is a path or a capability such as group(NAME). rpmbuild writes these
// for the interpreter of a script and the owner of a file without parsing them, so they may contain blanks.
func isGeneratedName(name string) bool {
	if strings.HasPrefix(name, "/") {
		// A second path, an operator or a list separator shows that an author wrote the text.
		isOnePath := !strings.Contains(name, " /") && !debianPunctuation.occursIn(name)
		return isOnePath && blanks.trimRight(name) == name
	}
	return alphanumeric.matchesFirst(name) && strings.HasSuffix(name, ")") && nameCharacters.matchesAll(outsideParentheses(name))
}

// checkParts returns a doubt if rpmbuild would split the text of r into name, operator and
// version differently than the package's header does. count is the number of dependencies
// that rpmbuild finds in that text.
func (k rpmKind) checkParts(r relation, count int) *Fault {
	switch {
	case r.operator == "" && r.version != "":
		return rpmDoubt("they ignore what follows the first word", k.listRule())
	case r.isSplitInParentheses():
		return rpmDoubt("its name ends at the operator", k.listRule())
	case strings.HasPrefix(r.name, "("):
		// libsolv, the solver of both clients, separates words only by spaces, and drops what it cannot parse.
		if count > 1 || !strings.HasSuffix(r.name, ")") || strings.ContainsAny(r.name, ",\t\n\v\f\r") {
			return rpmDoubt("they cannot parse it", richRule)
		}
	case specSeparators.occursIn(r.name):
		return rpmDoubt(oneNameDoubt, k.listRule())
	case specSeparators.occursIn(r.version):
		return rpmDoubt("they take all that follows the operator for the version", k.listRule())
	}
	return nil
}

// Texts for the faults and doubts about rpm dependencies.
const (
	oneNameDoubt     = "they take it for one name"
	simpleRule       = `write "name" or "name >= 1.0"`
	richRule         = `write it as in "(a >= 1.0 or b)", with one kind of operator in each pair of parentheses`
	variableRule     = "replace the variable with its value, or leave it out"
	architectureRule = "leave out the architecture, and list the dependency only in the rpms that need it"
)

// listRule returns advice on how to write a list of dependencies of this kind.
func (k rpmKind) listRule() string {
	if k.conjunction == "" {
		return `list each name separately, and give a version only if the packaging tool stores it apart from the name`
	}
	return `list each dependency separately, as "name", "name >= 1.0" or "(a or b)"`
}

func rpmFault(rule string) *Fault { return &Fault{Client: "rpmbuild", Rule: rule} }

// rpmDoubt returns a doubt with the given advice as its rule. In reason, "they" are dnf and
// zypper.
func rpmDoubt(reason, rule string) *Fault {
	return &Fault{Client: "dnf and zypper", Doubt: reason, Rule: rule}
}

var (
	debianPunctuation = alphabetOf("<=>|,")
	numberCharacters  = alphabetOf("0123456789.:-")
)

// checkName returns a doubt about a name that rpmbuild accepts, or nil. Generated names have all sorts of
// punctuation in parentheses, such as font(:lang=en), so most rules apply only outside them.
func (k rpmKind) checkName(name string) *Fault {
	outside := outsideParentheses(name)
	_, arguments, _ := strings.Cut(name, "(")
	switch {
	case strings.Contains(name, "${"):
		return rpmDoubt("it has an unexpanded variable", variableRule)
	// The name contains a list or a version condition, as in a|b, a>=1.0 or a(>=1.0).
	case debianPunctuation.occursIn(outside), operatorCharacters.matchesFirst(blanks.trimLeft(arguments)):
		return rpmDoubt(oneNameDoubt, k.listRule())
	case endsWithArchitecture(outside):
		return rpmDoubt(oneNameDoubt, architectureRule)
	// rpmbuild makes a dependency of each word in "a or b" and in "a 1.0".
	case name == "or", name == "and":
		return rpmDoubt("they take it for the name of a package", richRule)
	case numberCharacters.matchesAll(name) && strings.Contains(name, "."):
		return rpmDoubt("they take it for the name of a package", `write an operator before the version, as in "name >= 1.0"`)
	case k.onlyPackages && !nameCharacters.matchesAll(name): // Early releases of rpmbuild 4.14 accept this.
		return rpmDoubt("they compare it only with the names of packages", "write the name of a package")
	}
	return nil
}

// outsideParentheses returns name without its parts in parentheses. It returns "" if name closes a
// parenthesis that it has not opened: rpmbuild leaves such a remainder of a generated name with a comma.
func outsideParentheses(name string) string {
	if !strings.ContainsAny(name, "()") {
		return name
	}
	var outside strings.Builder
	depth := 0
	for _, c := range []byte(name) {
		switch {
		case c == '(':
			depth++
		case c == ')' && depth == 0:
			return ""
		case c == ')':
			depth--
		case depth == 0:
			outside.WriteByte(c)
		}
	}
	return outside.String()
}

// endsWithArchitecture reports whether name has a Debian qualifier, as in lib:any or lib[amd64].
func endsWithArchitecture(name string) bool {
	at := strings.LastIndexAny(name, ":[")
	if at < 0 {
		return false
	}
	_, isKnown := rpmArchitectures[strings.Trim(name[at+1:], "!]")]
	return isKnown
}
