package lint

import (
	"cmp"
	"regexp"
	"strings"
)

// maxSpelling limits both the input and the result of [rpmKind.respell], in bytes.
// [Fault.String] would truncate a longer result.
const maxSpelling = 200

// rpmArchitectures translates Debian's architectures. The wildcards, which match every package, map to "".
var rpmArchitectures = map[string]string{
	"any": "", "native": "", "linux-any": "",
	"amd64": "x86_64", "arm64": "aarch64", "i386": "i686", "armhf": "armv7hl", "armel": "armv5tel",
	"ppc64el": "ppc64le", "riscv64": "riscv64", "s390x": "s390x", "loong64": "loongarch64",
}

// rpmOperators translates the comparisons of other package managers. For dpkg, no operator means =.
var rpmOperators = map[string]string{"<<": "<", ">>": ">", "==": "=", "=>": ">=", "=<": "<=", "": "="}

// connectives translates other spellings of the operators of a rich dependency, which is a
// boolean expression such as "(a or b)".
var connectives = map[string]string{"|": "or", "||": "or", "&&": "and"}

// These patterns match the parts of a dependency in the syntax of any package manager. The
// text must have gone through squeezeBlanks.
var (
	looseName      = regexp.MustCompile(`\A[^ ()<=>!|&,\[]+(?:\((?:[^ ()<=>][^ ()]*)?\))*`)
	looseCondition = regexp.MustCompile(`\A ?(?:\( ?)?([<=>]+) ?([^ ()<=>|&,\[]+)`)
	// The empty group stands for the missing operator, so that the groups equal those of
	// looseCondition.
	looseVersion       = regexp.MustCompile(`\A (?:\( ?)?()(\d+(?:[.:][^ ()<=>|&,\[]+|\b))`)
	looseArchitectures = regexp.MustCompile(`\A ?\[([^\]]*)\]`)
	looseConnective    = regexp.MustCompile(`\A(?i) ?(\|\|?|&&) ?|\A (and|or|if|unless|else|with|without) `)
)

// respell suggests a correction for r, an rpm dependency that is written in the wrong
// syntax. For example, Debian's "a (>> 1.0)" becomes "a > 1.0". It returns a dependency
// that has the probable meaning of r and passes [rpmKind.check], or "" if it finds none.
// architecture is the package's architecture.
func (k rpmKind) respell(r relation, architecture string) string {
	text := r.rpmText()
	if len(text) > maxSpelling {
		return ""
	}
	spelling := k.translate(text, architecture)
	// The tool that built the package would store the correction wrongly again in two
	// cases: the correction equals the original text, or it has a version and the tool
	// seems to store whole texts as names. All tools store a rich dependency unchanged, so
	// put the correction in parentheses in these cases.
	mayStoreAsName := text == r.name && (blanks.occursIn(text) || strings.HasPrefix(text, "("))
	needsParentheses := spelling == text || mayStoreAsName && blanks.occursIn(spelling)
	if needsParentheses && !strings.HasPrefix(spelling, "(") {
		spelling = "(" + spelling + ")"
	}
	if len(spelling) > maxSpelling || k.check(splitSpelling(spelling)) != nil {
		return ""
	}
	return spelling
}

// splitSpelling returns the relation that rpmbuild stores for a result of [rpmKind.translate].
func splitSpelling(spelling string) relation {
	if strings.HasPrefix(spelling, "(") {
		return relation{name: spelling}
	}
	name, condition, _ := strings.Cut(spelling, " ")
	operator, version, _ := strings.Cut(condition, " ")
	return relation{name, operator, version}
}

// translate rewrites text, a list of dependencies with alternatives, as one rpm dependency.
// It returns "" if text is no such list, or if it has several items and k has no operator
// to join them.
func (k rpmKind) translate(text, architecture string) string {
	text = squeezeBlanks(text)
	if strings.HasPrefix(text, "(") {
		text = strings.TrimSuffix(text[len("("):], ")")
	}
	list := looseParser{rest: text, architecture: architecture}
	var words []string
	for list.rest = specSeparators.trimLeft(list.rest); list.rest != ""; list.rest = specSeparators.trimLeft(list.rest) {
		group := list.readGroup()
		if group == "" || words != nil && k.conjunction == "" {
			return ""
		}
		if words != nil {
			words = append(words, k.conjunction)
		}
		words = append(words, group)
	}
	return joinRich(words)
}

// joinRich joins operands and operators to a rich dependency. It returns a single operand as it is.
func joinRich(words []string) string {
	if len(words) <= 1 {
		return strings.Join(words, "")
	}
	return "(" + strings.Join(words, " ") + ")"
}

// looseParser parses dependencies in the syntax of any package manager. Its read methods
// return the consumed part in rpm's syntax, or "" if they cannot translate it.
type looseParser struct {
	rest         string // the unread text
	architecture string // of the package
}

// take consumes a match of pattern, and returns its submatches, or nil.
func (l *looseParser) take(pattern *regexp.Regexp) []string {
	match := pattern.FindStringSubmatch(l.rest)
	if match != nil {
		l.rest = l.rest[len(match[0]):]
	}
	return match
}

// readGroup reads a dependency and its alternatives.
func (l *looseParser) readGroup() string {
	var words []string
	for {
		simple := l.readSimple()
		if simple == "" {
			return ""
		}
		words = append(words, simple)
		match := l.take(looseConnective)
		if match == nil {
			return joinRich(words)
		}
		operator := strings.ToLower(match[1] + match[2])
		words = append(words, cmp.Or(connectives[operator], operator))
	}
}

// readSimple reads a name with its optional version and architectures.
func (l *looseParser) readSimple() string {
	match := l.take(looseName)
	if match == nil {
		return ""
	}
	name := match[0]
	if plain, qualifier, found := strings.Cut(name, ":"); found && l.includesPackage(qualifier) {
		name = plain
	}
	condition := l.readCondition()
	if match := l.take(looseArchitectures); match != nil && !l.includesPackage(match[1]) {
		return ""
	}
	return name + condition
}

// readCondition reads an operator and a version. Its result begins with a space, unless it is empty.
func (l *looseParser) readCondition() string {
	match := l.take(looseCondition)
	if match == nil {
		match = l.take(looseVersion)
	}
	if match == nil {
		return ""
	}
	if strings.Contains(match[0], "(") {
		l.rest = strings.TrimPrefix(strings.TrimPrefix(l.rest, " )"), ")")
	}
	operator, version := match[1], match[2]
	return " " + cmp.Or(rpmOperators[operator], operator) + " " + version
}

// includesPackage reports whether list, a space-separated list of Debian architectures,
// includes the package's architecture.
func (l *looseParser) includesPackage(list string) bool {
	for name := range strings.FieldsSeq(list) {
		if translated, isKnown := rpmArchitectures[name]; isKnown && (translated == "" || translated == l.architecture) {
			return true
		}
	}
	return false
}
