package pgexternal

import (
	"errors"
	"regexp"
	"strings"
)

// These patterns parse the keyword form of libpq's connection strings. pgx parses it too,
// but keeps neither sslmode nor the name of the CA file.
var (
	pairForm   = regexp.MustCompile(`(?s)^\s*([a-z_]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s'\\]|\\.)+))(?:\s+|$)`)
	escapeForm = regexp.MustCompile(`(?s)\\(.)`)
	bareForm   = regexp.MustCompile(`^[\w.,:/-]+$`)
)

var errSyntax = errors.New("expected a connection string of the form host=HOST,… user=USER password='…' sslrootcert=FILE")

// parseKeywords reads a connection string. The caller limits its size.
func parseKeywords(text string) (map[string]string, error) {
	values := map[string]string{}
	for text != "" {
		m := pairForm.FindStringSubmatch(text)
		if m == nil {
			return nil, errSyntax
		}
		// m[2] is a quoted value and m[3] a bare one. Only one of them matches.
		values[m[1]] = escapeForm.ReplaceAllString(m[2]+m[3], "$1")
		text = text[len(m[0]):]
	}
	return values, nil
}

// keyword returns name=value, quoted if necessary and with a leading space, for appending
// to a connection string.
func keyword(name, value string) string {
	if !bareForm.MatchString(value) {
		value = "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(value) + "'"
	}
	return " " + name + "=" + value
}
