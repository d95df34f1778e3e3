package apt

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
)

// relation names a package and optionally restricts its version, as in libc6 (>= 2.41).
// Debian's control files use relations in fields such as Depends.
type relation struct {
	name      string
	qualifier string // behind a colon: an architecture, any or native
	operator  string // empty for every version
	version   string
}

// String writes the relation as control files do.
func (r relation) String() string {
	s := r.name
	if r.qualifier != "" {
		s += ":" + r.qualifier
	}
	if r.operator != "" {
		s += " (" + r.operator + " " + r.version + ")"
	}
	return s
}

// alternatives are relations of which one is enough.
type alternatives []relation

// String formats the alternatives as control files do.
func (a alternatives) String() string {
	words := make([]string, len(a))
	for i, r := range a {
		words[i] = r.String()
	}
	return strings.Join(words, " | ")
}

// admits reports whether version satisfies the relation's version constraint.
func (r relation) admits(version string) bool {
	if r.operator == "" {
		return true
	}
	if version == "" { // a virtual package without version
		return false
	}
	c := packaging.CompareVersions(version, r.version)
	switch r.operator {
	case "<<":
		return c < 0
	case "<=":
		return c <= 0
	case "=":
		return c == 0
	case ">=":
		return c >= 0
	default:
		return c > 0
	}
}

// parseRelations parses a field such as Depends or Build-Depends. It leaves out relations
// that apply only to other architectures, or only if a build profile is active. Debian's
// builders activate none.
func parseRelations(field, architecture string) ([]alternatives, error) {
	var all []alternatives
	for text := range strings.SplitSeq(field, ",") {
		text = strings.TrimSpace(text)
		if text == "" { // a comma at the end is usual
			continue
		}
		var some alternatives
		for one := range strings.SplitSeq(text, "|") {
			r, applies, err := parseRelation(one, architecture)
			if err != nil {
				return nil, fmt.Errorf("invalid package relation %.80q: %w", text, err)
			}
			if applies {
				some = append(some, r)
			}
		}
		if len(some) > 0 {
			all = append(all, some)
		}
	}
	return all, nil
}

// parseRelation parses name:qualifier (operator version) [architectures] <profiles>.
// applies reports whether the relation holds for a build on architecture without build
// profiles.
func parseRelation(text, architecture string) (r relation, applies bool, err error) {
	const space = " \t\n"
	text = strings.Trim(text, space)
	// The name ends at the first space or bracket. The appended "(" ensures a match.
	end := strings.IndexAny(text+"(", space+"([<")
	r.name, r.qualifier, _ = strings.Cut(text[:end], ":")
	if r.name == "" {
		return r, false, errors.New("it has no name")
	}
	applies = true
	holdsWithoutProfiles := false
	hasProfiles := false
	for rest := strings.TrimLeft(text[end:], space); rest != ""; rest = strings.TrimLeft(rest, space) {
		closing, ok := map[byte]string{'(': ")", '[': "]", '<': ">"}[rest[0]]
		inside, after, closed := strings.Cut(rest[1:], closing)
		if !ok || !closed {
			return r, false, fmt.Errorf("%.80q", rest)
		}
		switch rest[0] {
		case '(':
			if r.operator, r.version, err = parseBound(inside); err != nil {
				return r, false, err
			}
		case '[':
			applies = applies && forArchitecture(strings.Fields(inside), architecture)
		case '<':
			// One of the <…> lists must hold. With no profile active, a list holds if all
			// of its entries are negated, as in <!nocheck>.
			hasProfiles = true
			named := func(profile string) bool { return !strings.HasPrefix(profile, "!") }
			holdsWithoutProfiles = holdsWithoutProfiles || !slices.ContainsFunc(strings.Fields(inside), named)
		}
		rest = after
	}
	return r, applies && (holdsWithoutProfiles || !hasProfiles), nil
}

// parseBound parses a version constraint without its parentheses, such as ">= 2.41".
func parseBound(text string) (operator, version string, err error) {
	version = strings.TrimSpace(strings.TrimLeft(strings.TrimSpace(text), "<=>"))
	operator = strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(text), version))
	switch operator {
	case "<", ">": // obsolete spellings of <= and >=
		operator += "="
	case "<<", "<=", "=", ">=", ">>":
	default:
		return "", "", fmt.Errorf("(%.80s) has no operator", text)
	}
	if version == "" || strings.ContainsAny(version, " \t\n") {
		return "", "", fmt.Errorf("(%.80s) has no version", text)
	}
	return operator, version, nil
}

// forArchitecture reports whether a list such as "linux-any !s390x" covers an architecture.
// The first entry that matches decides. If none matches, a list with exclusions covers the
// architecture, and any other list does not.
func forArchitecture(list []string, architecture string) bool {
	negated := false
	for _, entry := range list {
		entry, not := strings.CutPrefix(entry, "!")
		if packaging.Covers(entry, architecture) {
			return !not
		}
		negated = negated || not
	}
	return negated
}
