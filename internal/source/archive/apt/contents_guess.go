package apt

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
)

// otherNames has common libraries whose packages are named otherwise, by their letters.
var otherNames = map[string]string{
	"alsa": "asound", "crypto": "ssl", "openssl": "ssl", "curl": "curlopenssl", "curses": "ncurses", "ncursesw": "ncurses",
	"tinfo": "ncurses", "gio": "glib", "gmodule": "glib", "gobject": "glib", "gthread": "glib", "pangocairo": "pango",
	"z": "zlibg", "zlib": "zlibg", "bzlib": "bz", "pam": "pamg",
}

// These patterns keep the plus signs of libxml++, but remove the plus sign of gtk+-3.0.
var (
	punctuation = regexp.MustCompile(`\Alib|\b\+-|[^a-z0-9+]`)
	nonLetters  = regexp.MustCompile(`\Alib|\b\+-|[^a-z+]`)
)

// guesser finds packages by their names, for a mirror without a usable list of files.
type guesser struct {
	pool *pool
	// These have the -dev packages by the letters and digits of their names, and by the letters alone.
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

// library drops parts from the end of a name until it matches a package: wayland-client is in libwayland-dev.
func (g guesser) library(name string) []string {
	for stem := name; stem != ""; stem = stem[:max(0, strings.LastIndexAny(stem, "-_."))] {
		exact := punctuation.ReplaceAllString(stem, "")
		letters := nonLetters.ReplaceAllString(stem, "")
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
