package lint

import (
	"cmp"
	"strings"
	"unicode/utf8"
)

// maxRichDepth bounds the nesting of parentheses in a dependency. rpmbuild has no limit, so
// deeper nesting is only a doubt (a [Fault] that warns of a value that clients may misread)
// and not a rejection.
const maxRichDepth = 100

var (
	specSeparators       = alphabetOf(" \t\n\v\f\r,")
	rpmNameBeginnings    = alphabetOf(lettersAndDigits + "_/")
	rpmVersionCharacters = alphabetOf(lettersAndDigits + "._+%{}~^-:")
)

// specParser accepts the values that rpmbuild accepts in a tag such as Requires. It follows
// parseRCPOT in rpm's build/parseReqs.c and rpmrichParseForTag in lib/rpmds.c. Its methods
// return the fault that ends the parsing, or nil.
//
// A rich dependency is a boolean expression in parentheses, such as "(a >= 1.0 or b)".
type specParser struct {
	kind  rpmKind
	rest  string // the unread text
	count int    // dependencies read, where a rich dependency counts as one
	doubt *Fault // the first doubt about a name or a version

	onSimple func(relation) // if not nil, it is called for each name that was read
}

func (s *specParser) skipSeparators() { s.rest = specSeparators.trimLeft(s.rest) }

func (s *specParser) parseList() *Fault {
	if blanks.trimLeft(s.rest) == "" {
		return rpmFault("leave the empty dependency out")
	}
	for s.skipSeparators(); s.rest != ""; s.skipSeparators() {
		s.count++
		if fault := s.parseItem(); fault != nil {
			return fault
		}
	}
	return nil
}

func (s *specParser) parseItem() *Fault {
	if !strings.HasPrefix(s.rest, "(") {
		return s.parseSimple(specSeparators.cutBefore)
	}
	if s.kind.conjunction == "" {
		return rpmFault(simpleRule + ", without parentheses")
	}
	content, fault := s.parseRich(1)
	if fault != nil {
		return fault
	}
	return content.checkInside(s.kind.conjunction)
}

// parseSimple reads a name, and an operator with a version if one follows. cutWord finds the end of a word.
func (s *specParser) parseSimple(cutWord func(string) (word, rest string)) *Fault {
	var r relation
	r.name, s.rest = cutWord(s.rest)
	s.skipSeparators()
	if word, rest := cutWord(s.rest); isRPMOperator(word) {
		r.operator = word
		r.version, s.rest = cutWord(specSeparators.trimLeft(rest))
	}
	if fault := s.kind.checkSimple(r); fault != nil {
		return fault
	}
	if s.onSimple != nil {
		s.onSimple(r)
	}
	if s.doubt == nil {
		s.doubt = cmp.Or(s.kind.checkName(r.name), checkRPMVersion(r.version))
	}
	return nil
}

func isRPMOperator(word string) bool {
	switch word {
	case "<", "<=", "=<", "=", "==", ">=", "=>", ">":
		return true
	}
	return false
}

func (k rpmKind) checkSimple(r relation) *Fault {
	switch {
	case r.name == "":
		return rpmFault(richRule)
	case r.name[0] == '$', strings.Contains(r.version, "$"):
		return rpmFault(variableRule)
	case r.name[0] == '[':
		return rpmFault(architectureRule)
	case r.name[0] < utf8.RuneSelf && !rpmNameBeginnings.matchesFirst(r.name):
		return rpmFault(k.listRule())
	case r.operator == "":
		return nil
	case r.name[0] == '/':
		return rpmFault("write the path without a version")
	case !rpmVersionCharacters.matchesAll(r.version), strings.Contains(r.version, ".."):
		return rpmFault(versionRule)
	}
	return nil
}

const versionRule = "after the operator, write a version such as 1.0 or 2:1.0~rc1-3"

// checkRPMVersion returns a doubt about a version that rpmbuild accepts only if the macro
// _wrong_version_format_terminate_build is 0, or nil.
func checkRPMVersion(version string) *Fault {
	epoch, rest, hasEpoch := strings.Cut(version, ":")
	hasWrongEpoch := hasEpoch && (digits.trimLeft(epoch) != "" || strings.Contains(rest, ":"))
	if hasWrongEpoch || strings.Count(version, "-") > 1 {
		return rpmDoubt("its version is not of the form epoch:version-release", versionRule)
	}
	return nil
}

// richContent records the operators in a rich dependency that restrict where it may be
// nested. For example, rpm allows no "if" inside an "or".
type richContent struct {
	hasIf, hasUnless bool
	// needsSeveral is true if the dependency is not a condition on a single package, which
	// the operands of "with" and "without" must be.
	needsSeveral bool
}

// checkInside returns a fault if c may not be an operand of operator.
func (c richContent) checkInside(operator string) *Fault {
	switch {
	case c.needsSeveral && (operator == "with" || operator == "without"):
		return rpmFault(`use only "or", "with" and "without" inside "with" and "without"`)
	case c.hasUnless && (operator == "and" || operator == "if"):
		return rpmFault(`use "if" or "or" in place of "unless"`)
	case c.hasIf && (operator == "or" || operator == "unless"):
		return rpmFault(`use "unless" or "and" in place of "if"`)
	}
	return nil
}

// parseRich reads a rich dependency, from its opening parenthesis to its closing one.
func (s *specParser) parseRich(depth int) (richContent, *Fault) {
	var content richContent
	if depth > maxRichDepth {
		return content, rpmDoubt("it is nested too deeply to be checked", "use fewer parentheses")
	}
	s.rest = s.rest[len("("):]
	// first and last are the first and the latest operator in this pair of parentheses.
	var first, last string // empty before the first operator
	for {
		operand, fault := s.parseOperand(depth)
		if fault != nil {
			return content, fault
		}
		content.add(operand, last)
		s.skipSeparators()
		if rest, isClosed := strings.CutPrefix(s.rest, ")"); isClosed {
			s.rest = rest
			return content.joinedBy(first), content.checkInside(first)
		}
		var operator string
		operator, s.rest = blanks.cutBefore(s.rest)
		if !mayFollow(last, operator) {
			return content, rpmFault(richRule)
		}
		first = cmp.Or(first, operator)
		last = operator
	}
}

func (s *specParser) parseOperand(depth int) (richContent, *Fault) {
	s.skipSeparators()
	if strings.HasPrefix(s.rest, "(") {
		return s.parseRich(depth + 1)
	}
	return richContent{}, s.parseSimple(cutRichWord)
}

// add merges into c the content of the operand that follows operator. The operand after
// "if" or "unless" is a condition, which may itself contain either of these operators.
func (c *richContent) add(operand richContent, operator string) {
	c.needsSeveral = c.needsSeveral || operand.needsSeveral
	if operator != "if" && operator != "unless" {
		c.hasIf = c.hasIf || operand.hasIf
		c.hasUnless = c.hasUnless || operand.hasUnless
	}
}

// joinedBy returns the content of a whole rich dependency, given c, the merged content of
// its operands, and its first operator.
func (c richContent) joinedBy(operator string) richContent {
	switch operator {
	case "and":
		return richContent{needsSeveral: true}
	case "or":
		return richContent{needsSeveral: c.needsSeveral}
	case "if":
		c.hasIf, c.needsSeveral = true, true
	case "unless":
		c.hasUnless, c.needsSeveral = true, true
	case "else":
		c.needsSeveral = true
	}
	return c
}

// mayFollow reports whether operator may come next in a pair of parentheses. previous is empty at the beginning.
func mayFollow(previous, operator string) bool {
	switch operator {
	case "and", "or", "with":
		return previous == "" || previous == operator
	case "if", "unless", "without":
		return previous == ""
	case "else":
		return previous == "" || previous == "if" || previous == "unless"
	}
	return false
}

// cutRichWord splits text before its first separator, or before a closing parenthesis that it has not opened.
func cutRichWord(text string) (word, rest string) {
	depth := 0
	for i := range len(text) {
		c := text[i]
		closesOuter := c == ')' && depth == 0
		switch {
		case specSeparators[c] || closesOuter:
			return text[:i], text[i:]
		case c == '(':
			depth++
		case c == ')':
			depth--
		}
	}
	return text, ""
}
