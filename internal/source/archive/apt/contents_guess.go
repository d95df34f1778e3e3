package apt

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
)

// otherNames maps the names of common libraries to the names of their -dev packages, where
// they differ. Keys and values are normalized with nonLetters and lack the suffix, so
// zlib1g-dev is "zlibg".
var otherNames = map[string]string{
	"alsa": "asound", "crypto": "ssl", "openssl": "ssl", "curl": "curlopenssl", "curses": "ncurses", "ncursesw": "ncurses",
	"tinfo": "ncurses", "gio": "glib", "gmodule": "glib", "gobject": "glib", "gthread": "glib", "pangocairo": "pango",
	"z": "zlibg", "zlib": "zlibg", "bzlib": "bz", "pam": "pamg",
}

// These patterns match the parts that are removed to normalize a name: a leading "lib" and
// punctuation, and for nonLetters also digits. They keep the plus signs of libxml++, but
// remove the plus sign of gtk+-3.0.
var (
	punctuation = regexp.MustCompile(`\Alib|\b\+-|[^a-z0-9+]`)
	nonLetters  = regexp.MustCompile(`\Alib|\b\+-|[^a-z+]`)
)

// guesser guesses packages from their names, for a mirror without usable Contents files.
type guesser struct {
	pool *pool
	// These maps index the -dev packages by normalized name: versioned keeps the digits of
	// a name, and unversioned drops them.
	versioned, unversioned map[string][]string
}

func newGuesser(p *pool) guesser {
	g := guesser{p, map[string][]string{}, map[string][]string{}}
	for name := range p.packages {
		if stem, ok := strings.CutSuffix(name, "-dev"); ok {
			key := punctuation.ReplaceAllString(stem, "")
			g.versioned[key] = append(g.versioned[key], name)
			key = nonLetters.ReplaceAllString(stem, "")
			g.unversioned[key] = append(g.unversioned[key], name)
		}
	}
	return g
}

// of returns the packages that may meet a need, the most likely first.
func (g guesser) of(n Need) []string {
	var names []string
	for _, p := range n.Paths {
		dir, file := path.Split(strings.ToLower(p))
		switch {
		case !strings.HasSuffix(dir, "bin/"):
			names = append(names, g.library(strings.TrimSuffix(file, path.Ext(file)))...)
		case g.pool.packages[file] != nil:
			names = append(names, file)
		}
	}
	return names
}

// library returns the packages that may contain the library name. It drops parts from the
// end of name until a package matches, so wayland-client leads to libwayland-dev.
func (g guesser) library(name string) []string {
	for stem := name; stem != ""; stem = stem[:max(0, strings.LastIndexAny(stem, "-_."))] {
		exact := punctuation.ReplaceAllString(stem, "")
		letters := nonLetters.ReplaceAllString(stem, "")
		// Prefer names with the same digits, give or take a final 0, as in gtk+-3.0 and
		// libgtk-3-dev.
		for _, found := range [][]string{
			g.versioned[exact], g.versioned[exact+"0"], g.versioned[strings.TrimSuffix(exact, "0")], g.unversioned[cmp.Or(otherNames[letters], letters)],
		} {
			if found != nil {
				return slices.SortedFunc(slices.Values(found), plainFirst)
			}
		}
		if stem == name && g.pool.packages[name] != nil { // such as wayland-protocols
			return []string{name}
		}
	}
	return nil
}
