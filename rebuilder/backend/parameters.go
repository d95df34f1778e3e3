package backend

import (
	"maps"
	"regexp"
	"slices"
)

// parameter describes the values that a back-end accepts for one recipe parameter.
type parameter struct {
	pattern  *regexp.Regexp
	required bool
}

// fullMatch compiles expr so that it must match the whole value.
func fullMatch(expr string) *regexp.Regexp { return regexp.MustCompile(`\A(?:` + expr + `)\z`) }

// checkParameters returns an error if a parameter is unknown, does not match its pattern,
// or is required and missing. Ignoring a misspelled parameter could make rebuilders build
// one recipe differently.
func checkParameters(given map[string]string, known map[string]parameter) error {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		p, ok := known[name]
		if !ok {
			return refuse("unknown parameter %q", name)
		}
		if !p.pattern.MatchString(given[name]) {
			return refuse("parameter %q has the value %q, which does not match %s", name, given[name], p.pattern)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(known)) {
		if _, ok := given[name]; !ok && known[name].required {
			return refuse("parameter %q is missing", name)
		}
	}
	return nil
}
