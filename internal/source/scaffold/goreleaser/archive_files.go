package goreleaser

import (
	"cmp"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// archiveFiles returns the shell's patterns for the files that keep their paths, and commands that copy the others.
func (t *translator) archiveFiles(s scope, files *node, staged func(member string) string) (inPlace []string, moves block) {
	if files == nil {
		usual := []string{"LICENSE*", "license*", "README*", "readme*", "CHANGELOG*", "changelog*"}
		return slices.DeleteFunc(usual, func(pattern string) bool { return !t.matches(pattern) }), nil
	}
	for _, f := range files.items() {
		from, _ := s.text(cmp.Or(f.get("src"), f))
		pattern := t.shellPattern(from)
		to := staged(f.text("dst"))
		switch {
		case pattern == "":
		case f.text("strip_parent") == "true":
			moves.add("mkdir -p", to)
			moves.add("find ./"+pattern+" ! -type d -exec cp -Pt", to)
			moves.extend("{} +")
		case f.text("dst") == "":
			appendNew(&inPlace, pattern)
		case isPattern(from):
			moves.add("mkdir -p", to)
			moves.add("cp -R -- "+pattern, to)
		default:
			moves.add("mkdir -p", path.Dir(to))
			moves.add("cp -RT --", from, to)
		}
	}
	return inPlace, moves
}

func isPattern(name string) bool { return strings.ContainsAny(name, "*?[{") }

var (
	patternText = regexp.MustCompile(`[^*?\[\]]+`)
	// noFiles matches patterns such as none*, with which projects turn off the default files.
	noFiles = regexp.MustCompile(`\A[\w-]+\*\z`)
)

// shellPattern returns the shell's word for files of an archive, or "" if they are left out.
func (t *translator) shellPattern(from string) string {
	// A directory that matches is copied with all below it.
	pattern := path.Clean(from)
	if dir, ok := strings.CutSuffix(pattern, "**/*"); ok {
		pattern = dir + "*/*"
	} else if dir, ok := strings.CutSuffix(pattern, "**"); ok {
		pattern = dir + "*"
	}
	switch {
	case from == "":
	case strings.Contains(pattern, "**"), strings.Contains(pattern, "{"), !fs.ValidPath(pattern):
		t.notef("left out: the files %.100q of archives; add them in the command", t.show(from))
	case noFiles.MatchString(pattern) && !t.matches(pattern):
		if t.hasHooks {
			t.notef("left out: %.100q, which matches nothing in the tree; if a hook makes it, add it in the command", pattern)
		}
	case t.mayExist(pattern):
		return patternText.ReplaceAllStringFunc(pattern, t.quote)
	}
	return ""
}

// matches reports whether the tree has a file for a pattern whose directory is fixed.
func (t *translator) matches(pattern string) bool {
	entries, _ := fs.ReadDir(t.tree, path.Dir(pattern)) // there may be no such directory
	return t.spend(len(entries)) && slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		ok, _ := path.Match(path.Base(pattern), e.Name())
		return ok && (e.Name()[0] != '.' || path.Base(pattern)[0] == '.') // as in the shell
	})
}

// mayExist reports whether the build can have a file, or one that matches a pattern.
func (t *translator) mayExist(name string) bool {
	fixed := path.Clean(name)
	for isPattern(fixed) || strings.ContainsFunc(fixed, isPlaceholder) {
		fixed = path.Dir(fixed)
	}
	found := t.exists(fixed)
	if found && isPattern(name) && fixed == path.Dir(name) && !strings.ContainsFunc(name, isPlaceholder) && !strings.Contains(name, "{") {
		found = t.matches(name)
	}
	switch {
	case found, fixed != "." && t.prepare(fixed):
		return true
	case t.hasHooks:
		t.notef("%.100q is not in the tree; if no hook makes it, make it in the command", t.show(name))
		return true
	}
	t.notef("left out: %.100q, which is not in the tree; make and add it in the command", t.show(name))
	return false
}
