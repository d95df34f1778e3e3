package gitsource

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

const targetPrefix = "git+"

// Target is a tag in a repository.
type Target struct {
	// URL is for git, and may contain credentials. It is empty if the user gave a path.
	URL string
	// Dir is the absolute path of a repository on this machine, or empty.
	Dir string
	// Tag is empty for the tag at the HEAD of a checkout.
	Tag string
}

// IsTarget reports whether an argument is meant for [ParseTarget]: it begins with "git+", or it
// is the top directory of a checkout, with or without "@TAG".
func IsTarget(arg string) bool {
	dir, _, found := splitDirectory(arg)
	return strings.HasPrefix(arg, targetPrefix) || found && isCheckout(dir)
}

// ParseTarget reads "git+URL@TAG", or the path of a repository, for which "git+" is optional. A
// checkout needs no "@TAG". Both parts may contain "@". Errors have the status [failure.Usage].
func ParseTarget(arg string) (Target, error) {
	t, err := parseTarget(strings.TrimPrefix(arg, targetPrefix))
	if err != nil {
		return Target{}, err
	}
	if t.Tag == "" {
		if t.Dir == "" || !isCheckout(t.Dir) || strings.HasSuffix(arg, "@") {
			return Target{}, failure.Advise(failure.Usagef("%q names no tag", withoutCredentials(arg)),
				"Add the tag after an @, as in git+https://example.org/hello.git@v1.2.")
		}
		return t, nil
	}
	t.Tag = strings.TrimPrefix(t.Tag, "refs/tags/")
	if err := checkTagName(t.Tag); err != nil {
		return Target{}, failure.New(failure.Usage, err)
	}
	return t, nil
}

func parseTarget(text string) (Target, error) {
	local, isFileURL := strings.CutPrefix(text, "file://")
	if isFileURL {
		if decoded, err := url.PathUnescape(local); err == nil {
			local = decoded
		}
	}
	dir, tag, found := splitDirectory(local)
	if !found {
		if a, ok := parseAddress(text); ok && !isFileURL {
			return splitRemote(a), nil
		}
		return Target{}, failure.Advise(failure.Usagef("%q is neither a directory nor the URL of a repository", withoutCredentials(text)),
			"Name a tag as in git+https://example.org/hello.git@v1.2, or in a checkout as in .@v1.2.")
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Target{}, err
	}
	if !isCheckout(dir) && !osfile.Exists(filepath.Join(dir, "HEAD")) {
		return Target{}, failure.Advise(failure.Usagef("%q is not the top directory of a Git repository", dir),
			"Name the directory that contains .git; git rev-parse --show-toplevel prints it.")
	}
	t := Target{Dir: dir, Tag: tag}
	if isFileURL {
		t.URL = fileURL(dir)
	}
	return t, nil
}

func fileURL(dir string) string { return (&url.URL{Scheme: "file", Path: dir}).String() }

// splitDirectory cuts a text at the last "@" that follows a directory. A directory needs none.
func splitDirectory(text string) (dir, tag string, found bool) {
	for end := len(text); end > 0; end = strings.LastIndexByte(text[:end], '@') {
		if info, err := os.Stat(text[:end]); err == nil && info.IsDir() {
			return text[:end], strings.TrimPrefix(text[end:], "@"), true
		}
	}
	return "", "", false
}

// splitRemote cuts the path of an address after ".git@", or else at the first "@" that does
// not begin one of its elements.
func splitRemote(a address) Target {
	end := strings.Index(a.path, ".git@")
	if end >= 0 {
		end += len(".git")
	} else {
		end = strings.IndexByte(strings.ReplaceAll(a.path, "/@", "//"), '@')
	}
	var tag string
	if end >= 0 {
		tag = a.path[end+1:]
		a.path = a.path[:end]
	}
	return Target{URL: a.String(), Tag: tag}
}

// isCheckout is also true for a worktree or a submodule, in which .git is a file.
func isCheckout(dir string) bool { return osfile.Exists(filepath.Join(dir, ".git")) }
