package gitsource

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// checkName returns an error if name is unsafe or too long for a tree entry. path is the
// entry's full path, and link tells whether it is a symlink.
func checkName(name, path string, link bool) error {
	switch {
	case name == "" || name == "." || name == ".." || strings.Contains(name, "/"):
		return malformed("path %.300q has an entry with the forbidden name %.100q", path, name)
	case len(name) > maxName || len(path) > maxPath:
		return malformed("path %.300q is too long: at most %d bytes are allowed, and %d for one name", path, maxPath, maxName)
	case isAliasOf(name, ".git", "git~1"):
		return malformed("path %q is a .git path, which could replace the settings and hooks of git", path)
	case link && isAliasOf(name, ".gitmodules", "gitmod~1"):
		return malformed("%q is a symbolic link, which git forbids for .gitmodules", path)
	}
	return nil
}

// isAliasOf reports whether Linux, macOS or Windows could treat name, or a part of it
// between backslashes, as a special file such as .git. long is that file's name, and short
// is its 8.3 name on NTFS, such as git~1. Released tarballs are unpacked on all these
// systems.
func isAliasOf(name, long, short string) bool {
	// HFS+ ignores certain invisible characters.
	visible := strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) {
			return -1
		}
		return r
	}, name)
	for part := range strings.SplitSeq(visible, `\`) {
		// NTFS ignores trailing dots and spaces, and a colon begins the name of a stream.
		part, _, _ = strings.Cut(part, ":")
		part = strings.TrimRight(part, ". ")
		if strings.EqualFold(part, long) || strings.EqualFold(part, short) {
			return true
		}
	}
	return false
}

// checkTagName applies the rules of git-check-ref-format(1). It also requires printable
// UTF-8 of at most maxTagName bytes, without a leading "-".
func checkTagName(tag string) error {
	bad := len(tag) > maxTagName || !utf8.ValidString(tag) ||
		strings.ContainsAny(tag, ` ~^:?*[\`) || strings.ContainsFunc(tag, func(r rune) bool { return !unicode.IsPrint(r) }) ||
		strings.Contains(tag, "..") || strings.Contains(tag, "@{") || strings.HasPrefix(tag, "-") || strings.HasSuffix(tag, ".")
	for part := range strings.SplitSeq(tag, "/") {
		bad = bad || part == "" || strings.HasPrefix(part, ".") || strings.HasSuffix(part, ".lock")
	}
	if bad {
		return malformed("%.200q is not a valid name of a tag with at most %d bytes", tag, maxTagName)
	}
	return nil
}
