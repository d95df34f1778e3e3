package goreleaser

import (
	"cmp"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// archiveFiles translates the "files" setting of a goreleaser archive, which lists what is
// packed besides the programs. inPlace are shell patterns for the files that can be packed
// as they are, and moves are the commands that copy the other files into a staging
// directory. staged returns a member's path in that directory.
func (t *translator) archiveFiles(s scope, files *node, staged func(member string) string) (inPlace []string, moves block) {
	if files == nil {
		defaultPatterns := []string{"LICENSE*", "license*", "README*", "readme*", "CHANGELOG*", "changelog*"}
		return slices.DeleteFunc(defaultPatterns, func(pattern string) bool { return !t.matches(pattern) }), nil
	}
	for _, f := range files.Items() {
		from, _ := s.text(cmp.Or(f.Get("src"), f))
		pattern := t.shellPattern(from)
		if pattern == "" {
			continue
		}
		mode := t.fileMode(f.Get("info"))
		switch {
		case mode != "":
			// The files get their mode in a directory of their own, so that no other file changes.
			part := t.scratch(".part")
			moves.add("mkdir -p", part, staged(""))
			moves = append(moves, t.copyFiles(f, from, pattern, path.Join(part, path.Clean("/"+f.Text("dst"))))...)
			moves.add(`find "$work/.part" -type f -exec chmod ` + mode + " {} +")
			moves.add("cp -RT", part, staged(""))
			moves.add("rm -r", part)
		case f.Text("dst") == "" && f.Text("strip_parent") != "true":
			appendNew(&inPlace, pattern)
		default:
			moves = append(moves, t.copyFiles(f, from, pattern, staged(f.Text("dst")))...)
		}
	}
	return inPlace, moves
}

// placeFunction defines the shell function place, which copies files with their paths below
// their common directory, as goreleaser does for a glob. That directory is computed during
// the build, because goreleaser's hooks may make some of the files.
const placeFunction = `place() ( # copies files into $1, with their paths below their common directory
  to=$1; shift
  top=$(find "$@" ! -type d | sed 's,[^/]*$,,' | sed '$!{N; s,^\(.*/\).*\n\1.*,\n\1,; D}')
  mkdir -p "$to"
  find "$@" ! -type d | cut -b "$(printf %s. "$top" | wc -c)-" | (cd "$top" && xargs -d '\n' cp -P --parents -t "$to" --)
)`

// copyFiles returns the commands that copy f, an entry of the "files" setting, with the
// paths that goreleaser would use. from is the entry's source, pattern is the same source
// as a shell word, and to is the destination.
func (t *translator) copyFiles(f *node, from, pattern, to string) block {
	var b block
	switch {
	case f.Text("strip_parent") == "true":
		b.add("mkdir -p", to)
		b.add("find ./"+pattern+" ! -type d -exec cp -Pt", to)
		b.extend("{} +")
	case f.Text("dst") == "":
		b.add("cp -R --parents -- "+pattern, to)
	case isPattern(from):
		t.usesPlace = true
		b.add("place", to)
		b.extend("./" + pattern)
	default:
		b.add("mkdir -p", path.Dir(to))
		b.add("cp -RT --", from, to)
	}
	return b
}

// fileMode returns "755" if the mode in the "info" setting is executable by its owner, and
// otherwise "644". It returns "" if the mode is absent, zero or invalid.
func (t *translator) fileMode(info *node) string {
	t.warnUnknownSettings(info, "archives.files.info", "mode mtime") // All files get the commit's time.
	if info.Get("mode") == nil {
		return ""
	}
	mode, err := strconv.ParseUint(info.Text("mode"), 0, 12)
	if err != nil || mode != 0o644 && mode != 0o755 {
		t.omitf("left out: the mode %.20q in line %d; files of archives have the mode 644 or 755", info.Text("mode"), info.Get("mode").Line)
	}
	switch {
	case err != nil, mode == 0:
		return ""
	case mode&0o100 != 0:
		return "755"
	}
	return "644"
}

func isPattern(name string) bool { return strings.ContainsAny(name, "*?[{") }

var (
	// patternText matches the parts of a glob between its wildcard characters.
	patternText = regexp.MustCompile(`[^*?\[\]]+`)
	// noFiles matches patterns such as none*, with which projects turn off the default files.
	noFiles = regexp.MustCompile(`\A[\w-]+\*\z`)
)

// shellPattern converts goreleaser's glob from into a shell word. It returns "" if the
// files are left out.
func (t *translator) shellPattern(from string) string {
	// Replace a trailing ** by a plain wildcard. That is enough, because a directory that
	// matches is copied with everything below it.
	pattern := path.Clean(from)
	if dir, ok := strings.CutSuffix(pattern, "**/*"); ok {
		pattern = dir + "*/*"
	} else if dir, ok := strings.CutSuffix(pattern, "**"); ok {
		pattern = dir + "*"
	}
	switch {
	case from == "":
	case strings.Contains(pattern, "**"), strings.Contains(pattern, "{"), !fs.ValidPath(pattern):
		t.omitf("left out: the files %.100q of archives; add them in the command", t.toShellVariables(from))
	case noFiles.MatchString(pattern) && !t.matches(pattern):
		if t.hasHooks {
			t.omitf("left out: %.100q, which matches nothing in the tree; if a hook makes it, add it in the command", pattern)
		}
	case t.mayExist(pattern):
		return patternText.ReplaceAllStringFunc(pattern, t.quote)
	}
	return ""
}

// matches reports whether the source tree has a file that matches pattern. Only the last
// element of pattern may have wildcards. It returns false once [MaxWork] is exceeded.
func (t *translator) matches(pattern string) bool {
	entries, _ := fs.ReadDir(t.tree, path.Dir(pattern)) // there may be no such directory
	return t.spend(len(entries)) && slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		ok, _ := path.Match(path.Base(pattern), e.Name())
		return ok && (e.Name()[0] != '.' || path.Base(pattern)[0] == '.') // as in the shell
	})
}

// mayExist reports whether a file that matches name can exist at build time, because it is
// in the tree, or a workflow step or hook may create it. If not, it records an omission.
func (t *translator) mayExist(name string) bool {
	// literal is the longest leading part of the path without wildcards or placeholders.
	literal := path.Clean(name)
	for isPattern(literal) || strings.ContainsFunc(literal, isPlaceholder) {
		literal = path.Dir(literal)
	}
	found := t.exists(literal)
	// If the only wildcards are simple ones in the last element, look for an actual match.
	if found && isPattern(name) && literal == path.Dir(name) && !strings.ContainsFunc(name, isPlaceholder) && !strings.Contains(name, "{") {
		found = t.matches(name)
	}
	switch {
	// requirePreparationOf looks for a workflow step that may make the file, and has that
	// step copied into the script.
	case found, literal != "." && t.requirePreparationOf(literal):
		return true
	case t.hasHooks:
		t.notef("%.100q is not in the tree; if no hook makes it, make it in the command", t.toShellVariables(name))
		return true
	}
	t.omitf("left out: %.100q, which is not in the tree; make and add it in the command", t.toShellVariables(name))
	return false
}
