package main

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/reprosign/reprosign/internal/failure"
)

// packageURL names a package of a distribution, as in pkg:deb/debian/hello@2.10-5?arch=amd64
// (https://github.com/package-url).
type packageURL struct {
	kind          string // such as deb
	name, version string // the version may be empty
	architecture  string // that of the package; empty if it is not given
}

// Types of package URLs.
const (
	typeDeb  = "deb"
	typeALPM = "alpm"
)

func isPackageURL(s string) bool { return strings.HasPrefix(s, "pkg:") }

func parsePackageURL(s string) (packageURL, error) {
	fail := func(format string, args ...any) (packageURL, error) {
		return packageURL{}, failure.Usagef("%s: %s; a package is named as in pkg:deb/debian/hello@2.10-5", s, fmt.Sprintf(format, args...))
	}
	path, query, _ := strings.Cut(strings.TrimPrefix(s, "pkg:"), "?")
	path, version, _ := strings.Cut(strings.TrimLeft(path, "/"), "@")
	words := strings.Split(path, "/")
	if len(words) != 3 { // with the distribution between kind and name
		return fail("it has %d parts before the version, want 3", len(words))
	}
	p := packageURL{kind: words[0]}
	for _, part := range []struct {
		to   *string
		from string
	}{{&p.name, words[2]}, {&p.version, version}} {
		text, err := url.PathUnescape(part.from)
		if err != nil {
			return fail("%v", err)
		}
		*part.to = text
	}
	if p.name == "" {
		return fail("it has no name")
	}
	qualifiers, err := url.ParseQuery(strings.ReplaceAll(query, "+", "%2B"))
	if err != nil {
		return fail("%v", err)
	}
	p.architecture = qualifiers.Get("arch")
	if delete(qualifiers, "arch"); len(qualifiers) > 0 {
		return fail("only the qualifier arch is known; the policy says in which archives the suite's packages are looked for")
	}
	return p, nil
}
